#!/usr/bin/env bash
# Builds an OCI image from the packages in DIR, without a container engine: tools/package/image.sh DIR
#
# The image is Debian with cryptoserve and SoftHSM2, for use in CI pipelines. mmdebstrap needs root.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

dir=$(realpath "$1")
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
export SOURCE_DATE_EPOCH
version=$(sed -n '/^Package: cryptoserve$/,/^$/s/^Version: //p' "$dir/Packages" | sort -u)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mmdebstrap --quiet --variant=minbase --include=cryptoserve,softhsm2,curl,ca-certificates \
	--dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
	--customize-hook="install -m 644 tools/package/files/ci.yaml \"\$1/etc/cryptoserve/ci.yaml\"" \
	bookworm "$work/tree.tar" \
	'deb http://deb.debian.org/debian bookworm main' \
	'deb http://deb.debian.org/debian-security bookworm-security main' \
	"deb [signed-by=$dir/cryptoserve-archive-keyring.gpg] copy:$dir ./"
uid=$(tar -xOf "$work/tree.tar" ./etc/passwd | awk -F: '$1 == "cryptoserve" { print $3 }')
"${GO:-go}" run -C tools/package -trimpath ./image "$version" "$uid" "$work/tree.tar" "$work/image"
tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -C "$work/image" -cf "$work/image.tar" .
mv -fT "$work/image.tar" "$dir/cryptoserve-image.tar"
echo "image: $dir/cryptoserve-image.tar"
