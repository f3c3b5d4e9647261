#!/usr/bin/env bash
# Writes a tree to a raw disk that boots with BIOS and UEFI: tools/package/vm/disk.sh TREE DISK
#
# grub-install needs a block device, so this script places the tree's GRUB itself.
set -euo pipefail

tree=$1
disk=$2
# Partition boundaries, in 512-byte sectors. The root partition is last, so that it can grow.
bios=2048
efi=4096
root=262144
end=$((8 * 2097152 - 2048))

# put writes its input to the disk at a byte offset.
put() { dd of="$disk" bs=64K seek="$1" oflag=seek_bytes conv=notrunc status=none; }

uint64le() { perl -e 'print pack "Q<", shift' "$1"; }

truncate -s 8G "$disk"
sfdisk --quiet --no-tell-kernel "$disk" <<-EOF
	label: gpt
	start=$bios, size=$((efi - bios)), type=21686148-6449-6E6F-744E-656564454649
	start=$efi, size=$((root - efi)), type=uefi
	start=$root, size=$((end - root)), type=linux
EOF

cp -r "$tree/usr/lib/grub/i386-pc" "$tree/boot/grub/"
head -c 440 "$tree/boot/grub/i386-pc/boot.img" | put 0
chroot "$tree" grub-mkimage --format=i386-pc --prefix='(,gpt3)/boot/grub' --output=/boot/grub/i386-pc/core.img \
	biosdisk part_gpt ext2
put $((bios * 512)) <"$tree/boot/grub/i386-pc/core.img"
# The boot sector points to the first sector of GRUB's core image, which points to the rest.
uint64le $bios | put 92
uint64le $((bios + 1)) | put $((bios * 512 + 500))

fat=(-i "$disk@@$((efi * 512))")
mformat "${fat[@]}" -F -T $((root - efi)) -h 64 -s 32 -v EFI ::
mmd "${fat[@]}" ::EFI ::EFI/BOOT ::EFI/debian
mcopy "${fat[@]}" "$tree/usr/lib/shim/shimx64.efi.signed" ::EFI/BOOT/BOOTX64.EFI
mcopy "${fat[@]}" "$tree/usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed" ::EFI/BOOT/grubx64.efi
mcopy "${fat[@]}" - ::EFI/debian/grub.cfg <<-'EOF'
	search --label --set=root cryptoserve
	set prefix=($root)/boot/grub
	configfile $prefix/grub.cfg
EOF

mke2fs -q -F -t ext4 -L cryptoserve -d "$tree" -E "offset=$((root * 512)),nodiscard" "$disk" "$(((end - root) / 2))k"
