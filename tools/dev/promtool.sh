#!/usr/bin/env bash
# Downloads promtool, which the tests use to check metrics and alert rules: tools/dev/promtool.sh DIR
#
# It is extracted from Debian's prometheus package, because installing that package would start a server.
set -euo pipefail

dir=$1
if [ -x "$dir/promtool" ]; then
	exit 0
fi
mkdir -p "$dir"
dir=$(cd "$dir" && pwd)
unpacked=$(mktemp -d)
trap 'rm -rf "$unpacked"' EXIT
cd "$unpacked"
apt-get -q update
apt-get -q download prometheus
dpkg -x prometheus_*.deb .
mv usr/bin/promtool "$dir/promtool"
