#!/usr/bin/env bash
# Converts a raw disk to NAME.qcow2, NAME.vhdx and NAME.ova: tools/package/vm/convert.sh DISK VERSION NAME
set -euo pipefail

here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
disk=$(realpath -e "$1")
version=$2
name=$(realpath "$3")
work=$(mktemp -d "$name.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"

qemu-img convert -f raw -O qcow2 "$disk" "$name.qcow2"
# ext4 spreads its metadata over the disk, which would allocate most of the larger default blocks.
qemu-img convert -f raw -O vhdx -o subformat=dynamic,block_size=1M "$disk" "$name.vhdx"

vmdk=cryptoserve-disk1.vmdk
qemu-img convert -f raw -O vmdk -o subformat=streamOptimized,adapter_type=lsilogic "$disk" $vmdk
capacity=$(stat -c %s "$disk")
size=$(stat -c %s $vmdk)
sed "s/@VERSION@/$version/; s/@CAPACITY@/$capacity/; s/@SIZE@/$size/" "$here/cryptoserve.ovf" >cryptoserve.ovf
sha256sum cryptoserve.ovf $vmdk | awk '{ print "SHA256(" $2 ")= " $1 }' >cryptoserve.mf

# DMTF DSP0243 requires the ustar format, with the descriptor first.
tar --create --format=ustar --owner=0 --group=0 --file="$name.ova" cryptoserve.ovf cryptoserve.mf $vmdk
