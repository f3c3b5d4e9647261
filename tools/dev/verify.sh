#!/usr/bin/env bash
# Runs the convention tests and lints the changed packages, for `make verify`: tools/dev/verify.sh [GO TEST FLAG...]
#
# It continues after a failure, so that one run shows all of them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

failed=()
skipped=

echo "verify: convention tests"
tools/dev/fastbuild.sh tools/dev/marked.sh 'Convention|Generator' "$@" | sed -u '/^ok /d' || failed+=("convention tests")

if python3 -c 'import yaml' 2>/dev/null; then
	python3 api/python/generate.py --check || failed+=("generated Python files ('make generate' rewrites them)")
else
	skipped=", without the generated Python files; install python3-yaml to check them"
fi

tools/dev/lint.sh --changed || failed+=("lint ('make fmt' fixes formatting)")

if [ ${#failed[@]} -gt 0 ]; then
	printf 'verify: FAILED: %s\n' "${failed[@]}" >&2
	exit 1
fi
echo "verify: passed$skipped"
