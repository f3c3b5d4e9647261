#!/usr/bin/env bash
# Prints the packages whose code or tests start a goroutine, for `make test-race`: tools/concurrent.sh
#
# The race detector still watches the other packages whenever one of these calls them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

packages=$("${GO:-go}" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Dir}}{{end}}' ./...)
while read -r package dir; do
	if grep -qE '(^|[{;])\s*go \w|\.Go\(|AfterFunc\(' "$dir"/*.go; then
		echo "$package"
	fi
done <<<"$packages"
