#!/usr/bin/env bash
# Encrypts and decrypts a large stream with bounded memory: tools/dev/bigfile.sh DIR ADDRESS BYTES
#
# The node and the CLI run with GOMEMLIMIT=150MiB, and the peak memory of each must stay below 200 MiB. The plaintext
# must round-trip, and a truncated stream must be rejected.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

parent=${1:-.cache/bigfile}
address=${2:-127.0.0.1:18543}
bytes=${3:-5368709120}
most=$((200 * 1024)) # KiB

mkdir -p "$parent"
dir=$(mktemp -d -p "$parent")
export GOMEMLIMIT=150MiB CRYPTOSERVE_SERVER=https://$address CRYPTOSERVE_CA=$dir/node/ca.pem CRYPTOSERVE_TOKEN_FILE=$dir/node/app.token

pid=
cleanup() {
	status=$?
	trap - EXIT
	if [ -n "$pid" ]; then
		kill -TERM "$pid" 2>/dev/null || true
		wait "$pid" || status=$?
	fi
	rm -rf "$dir"
	exit "$status"
}
trap cleanup EXIT

bin/cryptoserved dev --dir "$dir/node" --listen "$address" >"$dir/out" 2>"$dir/log" &
pid=$!
until grep -q '^ready' "$dir/out"; do
	kill -0 "$pid" 2>/dev/null || { cat "$dir/log" >&2; exit 1; }
	sleep 0.1
done

# peak COMMAND...: runs the command and prints its peak memory in KiB.
peak() {
	"$@" &
	local child=$! held=0 now
	while now=$(awk '/^VmHWM/ {print $2}' "/proc/$child/status" 2>/dev/null) && [ -n "$now" ]; do
		held=$now
		sleep 0.05
	done
	wait "$child" || return
	echo "$held"
}

check() {
	echo "$1: peak memory $2 KiB"
	[ "$2" -le "$most" ] || { echo "peak memory exceeds $most KiB" >&2; exit 1; }
}

# Numbering each random block makes reordered or repeated blocks detectable.
head -c 1048568 /dev/urandom >"$dir/block"
for ((i = 0; i < bytes / 1048576; i++)); do
	printf '%08d' "$i"
	cat "$dir/block"
done >"$dir/plain"

check "encrypt $(stat -c %s "$dir/plain") bytes" "$(peak bin/cryptoserve encrypt --quiet --context general --stream "$dir/plain" -o "$dir/sealed")"
check "decrypt them" "$(peak bin/cryptoserve decrypt --quiet --context general "$dir/sealed" -o "$dir/back")"
check "the node" "$(awk '/^VmHWM/ {print $2}' "/proc/$pid/status")"
cmp "$dir/plain" "$dir/back"
echo "the decrypted plaintext matches"

truncate --size=-1000000 "$dir/sealed"
if bin/cryptoserve decrypt --quiet --context general "$dir/sealed" -o "$dir/cut" 2>"$dir/refusal"; then
	echo "a truncated stream was accepted" >&2
	exit 1
fi
[ ! -e "$dir/cut" ]
echo "a truncated stream is rejected: $(head -n 1 "$dir/refusal")"
