#!/usr/bin/env bash
# Runs a three-node development cluster on this host: tools/cluster.sh DIR
#
# Each node has its own SoftHSM2 token in DIR/<n>. The first run creates the cluster, then joins and approves nodes 2
# and 3. Later runs restart the same nodes. Ctrl-C stops them. Creating DIR/<n>.start starts a stopped node again.
#
#   CLUSTER_PORT  the first of six ports on 127.0.0.1 (default 8451: API at 8451 to 8453, cluster at 8454 to 8456)
#   CLUSTER_CONFIG  a file with the initial settings of all nodes
#   CLUSTER_EXEC  a command to run once the cluster is up; the cluster stops when it exits
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

dir=${1:-.cluster}
bin=${CRYPTOSERVE_BIN:-bin}
first=${CLUSTER_PORT:-8451}
declare -A pids=() # by node number, and "exec" for CLUSTER_EXEC

cleanup() {
	status=$?
	trap - EXIT
	trap '' INT TERM # the nodes also received the signal; wait for them to exit
	for n in "${!pids[@]}"; do kill -TERM "${pids[$n]}" 2>/dev/null || true; done
	for n in "${!pids[@]}"; do wait "${pids[$n]}" 2>/dev/null || true; done
	exit "$status"
}
trap cleanup EXIT
trap 'exit 0' INT TERM

api() { echo "127.0.0.1:$((first + $1 - 1))"; }
port() { echo "127.0.0.1:$((first + $1 + 2))"; }
operator() { "$bin"/cryptoserve "$@" --server "https://$(api 1)" --ca "$dir/1/ca.pem" --token-file "$dir/1/owner.token"; }

# launch N [FLAG...]: starts node N; its output goes to DIR/N.out, its log to DIR/N.log. The name determines the node's
# metrics and KMIP ports; see portOffset in appliance/devnode.
launch() {
	local n=$1
	shift
	: >"$dir/$n.out"
	rm -f "$dir/$n.start"
	"$bin"/cryptoserved dev --dir "$dir/$n" --listen "$(api "$n")" --cluster "$(port "$n")" --name "node-$n" --log-level info \
		${CLUSTER_CONFIG:+--config "$CLUSTER_CONFIG"} "$@" \
		>"$dir/$n.out" 2>>"$dir/$n.log" &
	pids[$n]=$!
	echo "${pids[$n]}" >"$dir/$n.pid"
}

running() { kill -0 "${pids[$1]}" 2>/dev/null; }

# await N TEXT: waits until node N prints a line that starts with TEXT, and prints the rest of that line.
await() {
	for _ in $(seq 1 600); do
		if line=$(grep -m 1 "^$2" "$dir/$1.out"); then
			echo "${line#"$2"}"
			return
		fi
		if ! running "$1"; then
			echo "cluster: node $1 exited; its log is $dir/$1.log:" >&2
			tail -n 5 "$dir/$1.log" >&2
			return 1
		fi
		sleep 0.1
	done
	echo "cluster: node $1 did not print '$2' within a minute; its log is $dir/$1.log" >&2
	return 1
}

# supervise starts the stopped nodes that were requested, and pauses. As children of this script, they stop with it.
supervise() {
	for n in 1 2 3; do
		if [ -e "$dir/$n.start" ] && ! running "$n"; then
			launch "$n"
		fi
	done

	sleep 0.5 &
	wait $! || true # unlike sleep, wait lets a trap run immediately
}

mkdir -p "$dir"
chmod 700 "$dir"
fresh=()
for n in 1 2 3; do [ -e "$dir/$n/node.json" ] || fresh+=("$n"); done

launch 1
if [ "${#fresh[@]}" -eq 0 ]; then
	launch 2
	launch 3
	for n in 1 2 3; do await "$n" "ready " >/dev/null; done
else
	await 1 "ready " >/dev/null
	for n in 2 3; do
		if [ -e "$dir/$n/node.json" ]; then
			launch "$n"
		else
			code=$(operator cluster invite --output json | sed -n 's/.*"code": *"\([^"]*\)".*/\1/p')
			launch "$n" --join "$code"
			request=$(await "$n" "join ")
			fingerprint=$(await "$n" "fingerprint ")
			echo "approving the join of node $n (fingerprint $fingerprint)"
			# The approval warns an operator to verify the new node and its HSM. This script created both, so it shows
			# the output only on failure.
			approval=$(operator cluster approve "$request" "$fingerprint" 2>&1) || {
				echo "$approval" >&2
				exit 1
			}
		fi
		await "$n" "ready " >/dev/null
	done
fi

# A node that has just joined is a non-voter until it catches up.
for _ in $(seq 100); do
	[[ $(operator cluster status --output json) != *'"can_fail": 1'* ]] || break
	sleep 0.2
done
operator cluster status
cat <<EOF

Three nodes running. Press Ctrl-C to stop them. Logs are in $dir/<n>.log and process IDs in $dir/<n>.pid.

  Console:  https://$(api 1)/console/
  User:     owner
  Password: $(cat "$dir/1/owner.password" 2>/dev/null || echo "(unknown: $dir/1/owner.password does not exist)")

To use the CLI, run in another terminal:

  export CRYPTOSERVE_SERVER=https://$(api 1) CRYPTOSERVE_CA=$dir/1/ca.pem CRYPTOSERVE_TOKEN_FILE=$dir/1/owner.token
  echo hello | bin/cryptoserve encrypt --token-file $dir/1/app.json --context user-pii > $dir/hello.enc
  bin/cryptoserve decrypt --server https://$(api 3) --token-file $dir/1/app.json --context user-pii < $dir/hello.enc
  kill -9 \$(cat $dir/1.pid)    # the other nodes keep serving
  bin/cryptoserve cluster status --server https://$(api 2)
  touch $dir/1.start            # starts node 1 again

Nodes 2 and 3 add 10 and 20 to the ports in the cluster settings metrics.listen and kmip.listen.

EOF
# The loops discard the message with which the shell reports a killed node.
if [ -n "${CLUSTER_EXEC:-}" ]; then
	CLUSTER_DIR=$dir CLUSTER_FIRST=$first bash -c "$CLUSTER_EXEC" <&0 &
	pids[exec]=$!
	while running exec; do supervise; done 2>/dev/null
	wait "${pids[exec]}"
else
	while running 1 || running 2 || running 3; do supervise; done 2>/dev/null
fi
