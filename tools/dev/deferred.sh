#!/usr/bin/env bash
# Runs the tests that the short tests deferred, without linking their binaries again.
#
#   go test -short -exec 'deferred.sh keep' PACKAGE...   runs the short tests, and keeps the binaries that deferred any
#   deferred.sh run JOBS [TEST FLAG...]                  runs the deferred tests, JOBS packages at a time
#
# The file TEST_DEFERRED lists the tests; see tools/dev/testenv. The binaries are kept in the directory TEST_DEFERRED.d,
# which the caller removes.
set -euo pipefail

list=${TEST_DEFERRED:?set it to the absolute path of a new file, and run make test first}

# deferred_tests prints the deferred tests of the package in the current directory, separated by "|".
deferred_tests() {
	local dir name
	[ -e "$list" ] || return 0
	sort -u "$list" | while IFS=$'\t' read -r dir name; do
		[[ ! $dir -ef . ]] || echo "$name"
	done | paste -sd '|'
}

# kept_binary prints the path of the test binary of the package in the current directory.
kept_binary() { echo "$list.d$(pwd -P)/package.test"; }

keep() {
	local status=0
	"$@" || status=$?
	[ -z "$(deferred_tests)" ] || install -D "$1" "$(kept_binary)"
	return "$status"
}

# run_package DIR [TEST FLAG...]: like go test, it shows the output only of a package that fails or runs with -test.v.
run_package() {
	local name=${1#"$PWD"/} binary result=ok
	cd "$1"
	binary=$(kept_binary)
	"$binary" -test.paniconexit0 -test.run "^($(deferred_tests))\$" "${@:2}" >"$binary.log" 2>&1 || result=FAIL
	if [[ $result == FAIL || " $* " == *" -test.v "* ]]; then
		cat "$binary.log"
	fi
	printf '%-4s\t%s\t%ds\n' "$result" "$name" "$SECONDS"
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
	# Packages with the most tests start first, so that a long one does not run alone at the end.
	sort -u "$list" | cut -f 1 | uniq -c | sort -rn | sed 's/^ *[0-9]* //' |
		xargs -d '\n' -P "$1" -I {} "$0" package {} "${@:2}"
}

case ${1:-} in
keep) keep "${@:2}" ;;
run) run "${@:2}" ;;
package) run_package "${@:2}" ;;
*)
	sed -n '2,/^set/s/^# \?//p' "$0" >&2
	exit 2
	;;
esac
