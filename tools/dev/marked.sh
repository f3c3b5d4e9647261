#!/usr/bin/env bash
# Runs the tests that call a marker of package testenv: tools/dev/marked.sh 'MARKER[|MARKER...]' [GO TEST FLAG...]
#
# All packages get the same -run pattern, so an unmarked test also runs if another package marks one of the same name.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

marker="^[[:space:]]+testenv[.]($1)[(]"
shift

mapfile -t files < <(git grep --untracked -lE "$marker" -- '*_test.go' ':!*/testdata/*')
if [ ${#files[@]} -eq 0 ]; then
	echo "found no marked test; run this in a git checkout" >&2
	exit 1
fi

# A marker that go test would silently miss is an error.
status=0
names=$(awk -v marker="$marker" '
	FNR == 1 { tagged = 0 }
	/^\/\/go:build / && !/^\/\/go:build (linux|unix|![a-z]+)$/ { tagged = 1 }
	/^func / { name = $2; sub(/\(.*/, "", name) }
	$0 !~ marker { next }
	name ~ /^Test/ && !tagged { print name; next }
	{
		print FILENAME ":" FNR ": move the marker to a test function that needs no build tag" >"/dev/stderr"
		failed = 1
	}
	END { exit failed }
' "${files[@]}" | sort -u | paste -sd '|') || status=1

# Go would reuse a stale result, because it does not see the files that a test reads through git or go list.
mapfile -t packages < <(dirname "${files[@]/#/./}" | sort -u)
tools/dev/gotest.sh -count=1 -fullpath -run "^($names)\$" "$@" "${packages[@]}" |
	sed -uE 's,^( +)cryptoserve/([^ ]+\.go:),\1\2,' || status=1

exit "$status"
