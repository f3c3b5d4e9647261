#!/usr/bin/env bash
# Downloads axe.min.js, the accessibility checker of the browser tests: tools/dev/axe.sh DIR
#
# axe-core is by Deque Systems, licensed under MPL 2.0, and is not shipped with the product.
set -euo pipefail

version=4.14.2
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
sha256sum --quiet --check <<<"4f9b0b180ddb9182920e95d5ae9cf1c4d55b71b9ceacf1d1cf42b06b13de7e34  package/axe.min.js"
mv package/axe.min.js "$dir/axe.min.js"
touch "$dir/axe-$version"
