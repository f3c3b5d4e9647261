#!/usr/bin/env bash
# Copies the Go SDK into a new directory, as a module without the server's dependencies: tools/package/gomodule.sh DIR
set -euo pipefail
mkdir "$1"
module=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

grep -E '^(module|go) ' go.mod >"$module/go.mod"
"${GO:-go}" list -deps -f '{{if not .Standard}}{{.ImportPath}}{{end}}' ./api/sdk/... | while read -r package; do
	find "${package#cryptoserve/}" -maxdepth 1 -name '*.go' ! -name '*_test.go' -exec cp --parents -t "$module" {} +
done
