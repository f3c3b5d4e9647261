#!/usr/bin/env bash
# Runs the tests that the short tests deferred, without linking their binaries again.
#
#   go test -short -exec 'deferred.sh keep' PACKAGE...   runs the short tests, and keeps the binaries that deferred any
#   deferred.sh run JOBS [TEST FLAG...]                  runs the deferred tests, JOBS processes at a time
#
# The file TEST_DEFERRED lists the tests; see tools/dev/testenv. The binaries are kept in the directory TEST_DEFERRED.d,
# which the caller removes.
set -euo pipefail

list=${TEST_DEFERRED:?set it to the absolute path of a new file, and run make test first}

# deferred_tests prints the deferred tests of the package in the current directory.
deferred_tests() {
	local dir name
	[ -e "$list" ] || return 0
	sort -u "$list" | while IFS=$'\t' read -r dir name; do
		[[ ! $dir -ef . ]] || echo "$name"
	done
}

# kept_binary prints the path of the test binary of the package in the current directory.
kept_binary() { echo "$list.d$(pwd -P)/package.test"; }

keep() {
	local status=0
	"$@" || status=$?
	[ -z "$(deferred_tests)" ] || install -D "$1" "$(kept_binary)"
	return "$status"
}

# shards prints "N/COUNT DIR" for each process to run. The tests of whole nodes mostly wait, and many cannot share a
# process, so those packages are split and start first. The others follow by size, so that no long one runs alone at the end.
shards() {
	local tests dir count rank n
	sort -u "$list" | cut -f 1 | uniq -c | while read -r tests dir; do
		case $dir in
		*/appliance/test/*) rank=1 count=$(((tests + 19) / 20)) ;;
		*) rank=0 count=1 ;;
		esac
		for n in $(seq "$count"); do
			echo "$rank $tests $n/$count $dir"
		done
	done | sort -k 1,1rn -k 2,2rn | cut -d ' ' -f 3-
}

# run_shard 'N/COUNT DIR' [TEST FLAG...]: like go test, it shows the output only after a failure or with -test.v.
run_shard() {
	local shard=${1%% *} dir=${1#* } name binary log pattern result=ok TIMEFORMAT='%0Rs, %P%% CPU'
	name=${dir#"$PWD"/}
	cd "$dir"
	binary=$(kept_binary)
	log=$binary.${shard%/*}.log
	pattern=$(deferred_tests | split --number "r/$shard" | paste -sd '|')
	{ time "$binary" -test.paniconexit0 -test.run "^($pattern)\$" "${@:2}" >"$log" 2>&1; } 2>"$log.time" || result=FAIL
	if [[ $result == FAIL || " $* " == *" -test.v "* ]]; then
		cat "$log"
	fi
	printf '%-4s\t%s\t%s\t%s\n' "$result" "$name" "$shard" "$(<"$log.time")"
	[ "$result" = ok ]
}

run() {
	if [ ! -s "$list" ]; then
		echo "deferred: $list lists no tests; run make test with the same TEST_DEFERRED first" >&2
		return 1
	fi
	if [ -n "$(find . -name '.?*' -prune -o -name '*.go' -newer "$list" -print -quit)" ]; then
		echo "deferred: the source has changed since the test binaries were linked; run make test again" >&2
		return 1
	fi
	shards | xargs -d '\n' -P "$1" -I {} "$0" shard {} "${@:2}"
}

case ${1:-} in
keep) keep "${@:2}" ;;
run) run "${@:2}" ;;
shard) run_shard "${@:2}" ;;
*)
	sed -n '2,/^set/s/^# \?//p' "$0" >&2
	exit 2
	;;
esac
