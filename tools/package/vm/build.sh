#!/usr/bin/env bash
# Builds the virtual appliance from the newest packages in DIR: tools/package/vm/build.sh DIR
#
# It needs root on an amd64 host, but neither KVM nor loop devices.
set -euo pipefail
umask 022
export PATH=$PATH:/usr/sbin:/sbin

here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
dir=$(realpath "$1")
version=
while read -r candidate; do
	dpkg --compare-versions "$candidate" le "$version" || version=$candidate
done < <(sed -n 's/^Filename: .*cryptoserve_\(.*\)-1_amd64.deb$/\1/p' "$dir/Packages")
name=cryptoserve-$version-amd64
if [ "$(id -u)" != 0 ]; then
	echo "vm: building the image needs root" >&2
	exit 1
fi
if [ -z "$version" ]; then
	echo "vm: $dir has no amd64 package; run 'make deb'" >&2
	exit 1
fi
# /tmp may be small, or mounted with nodev.
work=$(mktemp -d -p "${TMPDIR:-/var/tmp}")
trap 'rm -rf --one-file-system "$work"' EXIT

echo "vm: installing Debian and cryptoserve $version"
"$here/debian.sh" "$dir" "$work/tree"
"$here/configure.sh" "$work/tree" "$version" "$dir"
"$here/check.sh" "$work/tree"

echo "vm: writing the disk"
"$here/disk.sh" "$work/tree" "$work/disk.raw"
"$here/convert.sh" "$work/disk.raw" "$version" "$work/$name"
mv -f -t "$dir" "$work/$name".{qcow2,ova,vhdx}

"$here/../checksums.sh" "$dir"
printf 'vm: %s\n' "$dir/$name".{qcow2,ova,vhdx}
