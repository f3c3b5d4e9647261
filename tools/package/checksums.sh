#!/usr/bin/env bash
# Writes SHA256SUMS and its signature, SHA256SUMS.asc, for the files DIR/cryptoserve*: tools/package/checksums.sh DIR
#
# That includes disk images and earlier versions. The repository indexes have their own signatures.
set -euo pipefail
dir=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
export LC_ALL=C
umask 022

if grep -qsv '  cryptoserve' "$dir/SHA256SUMS"; then
	echo "checksums: $dir/SHA256SUMS lists files of another project; set PACKAGES to another directory" >&2
	exit 1
fi

# shellcheck source=tools/package/signing.sh
source tools/package/signing.sh
cd "$dir"
incoming=$(mktemp -d -p "$dir" .incoming.XXXXXX)
trap 'gpgconf --kill all; rm -rf "$incoming"' EXIT

for file in cryptoserve*; do
	[ -d "$file" ] || sha256sum "$file"
done >"$incoming/SHA256SUMS"
sign --armor --detach-sign "$incoming/SHA256SUMS"
mv -f -t . "$incoming"/SHA256SUMS{,.asc}
echo "checksums: wrote and signed $dir/SHA256SUMS"
