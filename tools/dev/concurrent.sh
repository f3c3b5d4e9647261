#!/usr/bin/env bash
# Prints the concurrent packages, for `make test-race`: tools/dev/concurrent.sh
#
# A package is concurrent if its code or tests start a goroutine, an HTTP server or an engine, or use a lock or an atomic
# value. The race detector still watches the other packages whenever one of these calls them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

packages=$("${GO:-go}" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Dir}}{{end}}' ./...)
while read -r package dir; do
	if grep -qE '(^|[{;])\s*go \w|\.Go\(|AfterFunc\(|httptest\.New\w*Server|enginetest\.|testbed\.|sync\.(\w*Mutex|Map)|"sync/atomic"' "$dir"/*.go; then
		echo "$package"
	fi
done <<<"$packages"
