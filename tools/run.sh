#!/usr/bin/env bash
# Runs a development node in the foreground, with an encrypt and decrypt demo: tools/run.sh DIR ADDRESS
#
# The first run saves a ciphertext in DIR/demo.enc. Later runs decrypt it to show that keys survive a restart.
# Ctrl-C stops the node.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

dir=${1:-.dev}
address=${2:-127.0.0.1:8443}
url=https://$address
context=user-pii
demo=$dir/demo.enc
pid=

work=$(mktemp -d)
cleanup() {
	status=$?
	trap - EXIT
	trap '' INT TERM # wait for the node to exit
	if [ -n "$pid" ]; then
		kill -TERM "$pid" 2>/dev/null || true
		wait "$pid" || status=$?
	fi
	rm -rf "$work"
	exit "$status"
}
trap cleanup EXIT
trap 'exit 0' INT TERM

say() { printf '\n%s\n' "$*"; }

# field NAME: prints a string field of the JSON on standard input. Base64 needs no unescaping.
field() { sed -n 's/.*"'"$1"'" *: *"\([^"]*\)".*/\1/p' | head -n 1; }

# ask PATH JSON: sends an API request. The access token is passed in a file to keep it out of the process list.
ask() {
	curl --silent --show-error --fail-with-body --max-time 30 --cacert "$dir/ca.pem" --header @"$work/header" \
		--header 'Content-Type: application/json' --data "$2" "$url$1"
}

encrypt() { # base64 in, base64 out
	if command -v curl >/dev/null; then
		ask /api/v1/crypto/encrypt "{\"plaintext\":\"$1\",\"context\":\"$context\"}" | field ciphertext
	else
		base64 -d <<<"$1" | cryptoserve encrypt --context "$context"
	fi
}

decrypt() { # base64 in, text out
	if command -v curl >/dev/null; then
		ask /api/v1/crypto/decrypt "{\"ciphertext\":\"$1\",\"context\":\"$context\"}" | field plaintext | base64 -d
	else
		cryptoserve decrypt --context "$context" <<<"$1"
	fi
}

cryptoserve() {
	with_credential app.json "$@"
}

# with_credential FILE ARGUMENT...: runs the CLI with one of the node's credentials.
with_credential() {
	bin/cryptoserve "${@:2}" --server "$url" --ca "$dir/ca.pem" --token-file "$dir/$1"
}

# must TEXT: exits if a demo step returned nothing.
must() {
	if [ -z "$1" ]; then
		echo "run: unexpected response from the node; see its log above" >&2
		exit 1
	fi
}

mkfifo "$work/out"
# In its own process group, the node gets only cleanup's signal. A second one would end it without a clean stop.
set -m
bin/cryptoserved dev --dir "$dir" --listen "$address" --vault </dev/null >"$work/out" &
pid=$!
set +m
exec 3<"$work/out"

ready=
while IFS= read -r line <&3; do
	printf '%s\n' "$line"
	if [ "$line" = "ready $url" ]; then
		ready=yes
		break
	fi
done
if [ -z "$ready" ]; then
	status=0
	wait "$pid" || status=$?
	pid=
	echo "run: the node exited before it was ready" >&2
	exit $((status == 0 ? 1 : status))
fi
cat <&3 & # forward the node's remaining output

umask 077
# curl cannot sign tokens with the client key in app.json, so it gets an opaque token, which does not expire either.
if ! with_credential curl.token whoami >/dev/null 2>&1; then
	app=$(field app_id <"$dir/app.json")
	if ! with_credential owner.token app token create "$app" --name curl >"$dir/curl.token" 2>"$work/error"; then
		cat "$work/error" >&2
		echo "run: $dir/curl.token is valid for only one hour" >&2
		cp "$dir/app.token" "$dir/curl.token"
	fi
fi
printf 'Authorization: Bearer %s\n' "$(cat "$dir/curl.token")" >"$work/header"

if [ -s "$demo" ]; then
	say "Decrypt the ciphertext from an earlier run ($demo):"
	old=$(decrypt "$(cat "$demo")")
	must "$old"
	printf '  %s\n' "$old"
fi

text="hello from $(date -u +%Y-%m-%dT%H:%M:%SZ)"
say "Encrypt \"$text\" in context $context over REST (POST $url/api/v1/crypto/encrypt):"
sealed=$(encrypt "$(printf %s "$text" | base64 | tr -d '\n')")
must "$sealed"
printf '  %s\n' "$sealed"
[ -s "$demo" ] || printf '%s\n' "$sealed" >"$demo"

say "Decrypt it (POST $url/api/v1/crypto/decrypt):"
opened=$(decrypt "$sealed")
printf '  %s\n' "$opened"
if [ "$opened" != "$text" ]; then
	echo "run: the decrypted text does not match the original" >&2
	exit 1
fi

say "The development node is running at $url. Press Ctrl-C to stop it."
cat <<EOF

  Console:  $url/console/
  User:     owner
  Password: $(cat "$dir/owner.password" 2>/dev/null || echo "(unknown: $dir/owner.password does not exist)")

To use the CLI, run in another terminal:

  export CRYPTOSERVE_SERVER=$url CRYPTOSERVE_CA=$dir/ca.pem CRYPTOSERVE_TOKEN_FILE=$dir/owner.token
  bin/cryptoserve status
  echo hello | bin/cryptoserve encrypt --context $context --token-file $dir/app.json

For Vault clients:

  export VAULT_ADDR=$url VAULT_CACERT=$dir/ca.pem VAULT_TOKEN=\$(cat $dir/vault.token)

EOF
status=0
wait "$pid" || status=$?
pid=
exit "$status"
