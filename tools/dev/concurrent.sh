#!/usr/bin/env bash
# Prints the concurrent packages, for `make test-race`: tools/dev/concurrent.sh
#
# A package is concurrent if its code or tests start a goroutine, an HTTP server or an engine, or use a lock or an atomic
# value. The race detector still watches the other packages whenever one of these calls them.
#
# A quick run (TEST_QUICK) takes only the layers that share memory between requests, and api/server, whose tests call
# every service. Linking the other tests with the race detector would take several minutes.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

packages=$("${GO:-go}" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Dir}}{{end}}' ./...)
if [ -n "${TEST_QUICK:-}" ]; then
	packages=$(grep -E '^cryptoserve/((cluster|hsm|api/(client|sdk)|engine/(access|audit|material|sys|usecase))[/ ]|api/server )' <<<"$packages")
	# Nearly all tests of the rules use one goroutine. Those of cluster and api/server use the state concurrently.
	packages=$(grep -vE '^cryptoserve/cluster/state(/recoverytest)? ' <<<"$packages")
fi
while read -r package dir; do
	if grep -qE '(^|[{;])\s*go \w|\.Go\(|AfterFunc\(|httptest\.New\w*Server|enginetest\.|testbed\.|sync\.(\w*Mutex|Map)|"sync/atomic"' "$dir"/*.go; then
		echo "$package"
	fi
done <<<"$packages"
