#!/usr/bin/env bash
# Downloads axe.min.js, the accessibility checker of the browser tests: tools/dev/axe.sh DIR
#
# axe-core is by Deque Systems, licensed under MPL 2.0, and is not shipped with the product.
set -euo pipefail

version=4.14.1
dir=$1
if [ -f "$dir/axe-$version" ]; then
	exit 0
fi
"$(dirname "${BASH_SOURCE[0]}")/../package/deps.sh" npm
mkdir -p "$dir"
dir=$(cd "$dir" && pwd)
unpacked=$(mktemp -d)
trap 'rm -rf "$unpacked"' EXIT
cd "$unpacked"
npm pack --silent "axe-core@$version" >/dev/null
tar xzf "axe-core-$version.tgz" package/axe.min.js
sha256sum --quiet --check <<<"29348999450cdf2849a8e70b7912fc2da85a849da39c0d0d5394f51d4a9ed95c  package/axe.min.js"
mv package/axe.min.js "$dir/axe.min.js"
touch "$dir/axe-$version"
