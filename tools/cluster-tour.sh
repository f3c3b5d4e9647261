#!/usr/bin/env bash
# Demonstrates failover and revocation on a running `make cluster`: tools/cluster-tour.sh DIR
#
# It encrypts on one node and decrypts on another, kills the leader under load and commits a write, restarts that node,
# and revokes an application while one node is paused. It exits with an error if any guarantee is violated. Even then, it
# restores the nodes and the leader, and deletes its application.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

dir=${1:-.cluster}
bin=${CRYPTOSERVE_BIN:-bin}
first=${CLUSTER_PORT:-8451}
context=user-pii
work=$(mktemp -d)
loops=()
paused=
killed=
old=
id=
cleanup() {
	status=$?
	trap - EXIT
	for p in "${loops[@]}"; do kill "$p" 2>/dev/null || true; done
	rm -rf "$work"

	[ -z "$paused" ] || kill -CONT "$paused" 2>/dev/null || true
	[ -z "$killed" ] || restart_killed
	[ -z "$id" ] || restore
	exit "$status"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

url() { echo "https://127.0.0.1:$((first + $1 - 1))"; }
fail() {
	echo "tour: $*" >&2
	exit 1
}
app() { # N COMMAND...: runs the CLI as the tour's application against node N
	"$bin"/cryptoserve "${@:2}" --server "$(url "$1")" --ca "$dir/1/ca.pem" --token-file "$work/token"
}
operator() { # N COMMAND...: runs the CLI as the operator and owner against node N
	"$bin"/cryptoserve "${@:2}" --server "$(url "$1")" --ca "$dir/1/ca.pem" --token-file "$dir/1/owner.token"
}
leader() { # N: prints the number of the leader according to node N
	operator "$1" cluster status --output json | tr -d ' \n' | sed -n 's/.*"name":"node-\([0-9]\)"[^}]*"leader":true.*/\1/p'
}
millis() { date +%s%3N; }

field() { # NAME: prints a string field of the tour's application
	sed -n 's/.*"'"$1"'": *"\([^"]*\)".*/\1/p' "$work/app.json" | head -n 1
}

running() { kill -0 "$(cat "$dir/$1.pid")"; } 2>/dev/null
cluster_running() { running 1 || running 2 || running 3; }

# retry SECONDS COMMAND...: repeats a command silently until it succeeds. The last attempt shows its errors.
retry() {
	local deadline=$((SECONDS + $1))
	while ((SECONDS < deadline)) && cluster_running; do
		if "${@:2}" >/dev/null 2>&1; then
			return 0
		fi
		sleep 0.2
	done
	"${@:2}" >/dev/null
}

healthy() { [[ $(operator 1 cluster status --output json) == *'"can_fail": 1'* ]]; }
started() { [ ! -e "$dir/$old.start" ] && grep -q '^ready ' "$dir/$old.out"; }
restore_leader() { [ "$(leader "$old")" = "$old" ] || operator "$old" cluster transfer "node-$old"; }

# restart_killed has tools/cluster.sh start the node, so that it outlives the tour.
restart_killed() {
	touch "$dir/$killed.start"
	killed=
	retry 60 started || fail "node $old did not come back; its log is $dir/$old.log"
	retry 60 healthy || fail "node $old did not catch up; its log is $dir/$old.log"
}

restore() {
	local application=$id
	id=
	retry 30 operator 1 app delete "$application" --yes --if-exists || fail "cannot delete the application $application"
	retry 30 restore_leader || fail "cannot transfer leadership back to node $old"
	retry 30 healthy || fail "the cluster has not recovered"
}

for n in 1 2 3; do
	running "$n" ||
		fail "node $n is not running; run 'make cluster' in another terminal, or 'touch $dir/$n.start' if that is running"
done
retry 30 healthy || fail "all three nodes must be healthy; see 'cryptoserve cluster status'"

old=$(leader 1)
[ -n "$old" ] || fail "the cluster has no leader"
others=()
for n in 1 2 3; do [ "$n" = "$old" ] || others+=("$n"); done

umask 077
operator 1 app create "tour-$(millis)" --grant "$context" --environment test --output json >"$work/app.json"
id=$(field app_id)
[ -n "$id" ] || id=$(field id)
field access_token >"$work/token"
for n in 1 2 3; do
	retry 30 app "$n" whoami || fail "node $n rejects the new application"
done

echo "== encrypt on node 1, decrypt on node 3"
echo "hello from node 1" | app 1 encrypt --context "$context" >"$work/sealed"
[ "$(app 3 decrypt --context "$context" <"$work/sealed")" = "hello from node 1" ] || fail "node 3 returned a different plaintext"
echo "   node 3 decrypted it"

# encrypt_on N: encrypts on node N until stopped, and counts failures.
encrypt_on() {
	local n=$1 ok=0 bad=0 body='{"plaintext":"aGVsbG8=","context":"'$context'"}'
	printf 'Authorization: Bearer %s\n' "$(cat "$work/token")" >"$work/header"
	while [ ! -e "$work/stop" ]; do
		# 20 requests on one connection; --fail counts each response other than 200
		local args=()
		for _ in $(seq 20); do args+=("$(url "$n")/api/v1/crypto/encrypt" --output /dev/null); done
		local codes
		codes=$(curl --silent --max-time 5 --cacert "$dir/1/ca.pem" --header @"$work/header" --header 'Content-Type: application/json' \
			--data "$body" --write-out '%{http_code}\n' "${args[@]}") || true
		ok=$((ok + $(grep -c '^200$' <<<"$codes" || true)))
		bad=$((bad + $(grep -vc '^200$' <<<"$codes" || true)))
	done
	echo "$ok $bad" >"$work/count-$n"
}

echo "== kill -9 the leader, node $old, while a loop encrypts on each other node"
for n in "${others[@]}"; do
	encrypt_on "$n" &
	loops+=($!)
done
sleep 1
rm -f "$dir/$old.start" # a leftover request would restart the node too early
killed=$old
kill -9 "$(cat "$dir/$old.pid")"
begin=$(millis)
operator "${others[0]}" app update "$id" --description "written during a failover" >/dev/null || fail "the write failed"
took=$(($(millis) - begin))
echo "   a write on node ${others[0]} took effect $took ms after the kill"
sleep 2
touch "$work/stop"
for p in "${loops[@]}"; do wait "$p"; done
loops=()
for n in "${others[@]}"; do
	read -r ok bad <"$work/count-$n"
	echo "   node $n encrypted $ok times meanwhile, $bad failed"
	[ "$bad" = 0 ] || fail "operations failed on node $n, which was running"
	[ "$ok" -gt 0 ] || fail "node $n did nothing"
done
[ "$(app "${others[1]}" decrypt --context "$context" <"$work/sealed")" = "hello from node 1" ] || fail "the earlier ciphertext no longer decrypts"
operator "${others[0]}" cluster status || true

echo "== restart node $old"
restart_killed

echo "== revoke an application while node ${others[1]} is paused"
echo x | app "${others[1]}" encrypt --context "$context" >/dev/null || fail "the application cannot encrypt yet"
paused=$(cat "$dir/${others[1]}.pid")
kill -STOP "$paused"
begin=$(millis)
operator "${others[0]}" app disable "$id" >/dev/null || fail "the application could not be disabled"
echo "   revocation returned after $(($(millis) - begin)) ms"
kill -CONT "$paused"
paused=
if echo x | app "${others[1]}" encrypt --context "$context" >/dev/null 2>"$work/refusal"; then
	fail "node ${others[1]} honored a revoked grant"
fi
echo "   node ${others[1]} resumed and rejects the application: $(head -n 1 "$work/refusal")"

echo "== delete the application, and make node $old the leader again"
restore
echo "== all checks passed"
