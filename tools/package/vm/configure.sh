#!/usr/bin/env bash
# Turns a Debian tree into the appliance: tools/package/vm/configure.sh TREE VERSION DIR
set -euo pipefail

here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
tree=$(realpath -e "$1")
version=$2
dir=$(realpath -e "$3")
cd "$tree"

# guest runs a command in the tree, without the build host's network or environment.
guest() {
	env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive \
		unshare --net --pid --fork --mount-proc --root="$tree" "$@"
}

# copy DIR PATH: copies DIR/PATH to PATH in the tree.
copy() { tar -c -C "$1" --owner=0 --group=0 --mode=u=rwX,go=rX "$2" | tar -x --no-overwrite-dir; }

# mmdebstrap copied or generated these.
rm -f etc/{hostname,resolv.conf} etc/apt/apt.conf.d/*mmdebstrap etc/dpkg/dpkg.cfg.d/*mmdebstrap
copy "$here/files" .
# If these were missing, the package would assume that an administrator had deleted them.
copy "$here/static/usr/share/cryptoserve-vm" etc
chmod 600 etc/netplan/*.yaml
ln -s ../run/systemd/resolve/stub-resolv.conf etc/resolv.conf
mkdir -p boot/efi etc/issue.d
ln -s /run/cryptoserve.issue etc/issue.d/cryptoserve.issue
# With this file, an upgrade of GRUB reinstalls both boot loaders.
touch etc/grub.d/enable_cloud

# An NFS share needs the same UID on all nodes, whichever image they started from.
guest systemd-sysusers --inline 'u cryptoserve 900 "CryptoServe Appliance" /var/lib/cryptoserve'
install -D -m 644 -t srv/cryptoserve "$dir"/{InRelease,Packages,Packages.gz} "$dir"/*_"$version"-1_{amd64,all}.deb
install -m 644 "$dir/cryptoserve-archive-keyring.gpg" usr/share/keyrings/
apt=(apt-get -qq -o Dpkg::Use-Pty=0 -o Dir::Etc::SourceList=sources.list.d/cryptoserve.list -o Dir::Etc::SourceParts=-)
guest "${apt[@]}" update --error-on=any
guest "${apt[@]}" install --no-install-recommends cryptoserve{,-vm,-archive-keyring}="$version-1" >/dev/null
sed -i 's/^#listen:/listen:/' etc/cryptoserve/config.yaml
guest systemctl --quiet enable cryptoserve cryptoserve-{banner,grow-disk,search-domain} systemd-networkd
# This file opens the menu without a login. It is not in the package, so that no upgrade can restore it.
install -D -m 600 /dev/null var/lib/cryptoserve-vm/first-boot
# NFSv4 needs no port mapper, and an NFSv3 mount starts it.
guest systemctl --quiet disable rpcbind.service rpcbind.socket

# This generator would also offer SSH over vsock, which bypasses firewalls.
mkdir -p etc/systemd/system-generators
ln -s /dev/null etc/systemd/system-generators/systemd-ssh-generator

rm -f etc/ssh/ssh_host_* etc/.resolv.conf.* var/lib/dbus/machine-id var/lib/systemd/random-seed
find run tmp -mindepth 1 -delete
find var/log var/cache/apt var/lib/apt/lists ! -type d -delete
# If the file were missing, systemd would enable every installed service at the first boot.
: >etc/machine-id
