#!/usr/bin/env bash
# Installs Debian in a new directory: tools/package/vm/base.sh TREE [MMDEBSTRAP-OPTION...]
set -euo pipefail

# Remove no package from this list: offline machines get updates only for these and their dependencies.
packages=(
	# The smaller cloud kernel lacks USB and most emulated devices.
	linux-image-amd64 initramfs-tools zstd grub-cloud-amd64 grub-efi-amd64-signed shim-signed
	systemd-sysv udev dbus systemd-timesyncd systemd-resolved netplan.io iproute2 nfs-common ca-certificates
	cloud-init cloud-guest-utils e2fsprogs fdisk open-vm-tools qemu-guest-agent hyperv-daemons
	login openssh-server sudo less nano cifs-utils nftables curl
	# Without the sysctl settings, only root could ping.
	iputils-ping linux-sysctl-defaults
	# sudo resolves the hostname, which DNS may not know.
	libnss-myhostname
	inotify-tools jq whiptail softhsm2
	# HSM vendors' installers and instructions need these. opensc has pkcs11-tool.
	unzip bzip2 xz-utils rpm procps libusb-1.0-0 usbutils opensc
)

# Without RESUME=none, the initramfs would name the build host's swap device.
# shellcheck disable=SC2016 # mmdebstrap passes the tree as $1
mmdebstrap --quiet --variant=apt --architectures=amd64 --include="${packages[*]}" --dpkgopt=force-unsafe-io \
	--setup-hook='mkdir -p "$1/etc/initramfs-tools/conf.d"' \
	--setup-hook='echo RESUME=none >"$1/etc/initramfs-tools/conf.d/resume"' \
	"${@:2}" trixie "$1"

# The image keeps mmdebstrap's default sources, which have security updates only for a release that it knows.
if ! grep -q trixie-security "$1/etc/apt/sources.list"; then
	echo "vm: the image would lack security updates; upgrade mmdebstrap and distro-info-data" >&2
	exit 1
fi
