#!/usr/bin/env bash
# Runs the tests of one package that the file TEST_DEFERRED lists: go test -exec tools/dev/deferred.sh PACKAGE...
#
# A run of the short tests writes that file; see tools/dev/testenv. go test starts this script in the package's directory.
set -euo pipefail

tests=()
while IFS=$'\t' read -r dir name; do
	[[ ! $dir -ef . ]] || tests+=("$name")
done < <(sort -u "$TEST_DEFERRED")
if [ "${#tests[@]}" -eq 0 ]; then
	echo "deferred: $TEST_DEFERRED lists no test of $PWD" >&2
	exit 1
fi
IFS='|'
exec "$@" -test.run "^(${tests[*]})\$"
