#!/bin/sh
# Adds the CryptoServe repository in this script's directory to apt or dnf. Run it as root.
#
# The script contains the repository's public keys, so its checksum also verifies every package. Before you run it,
# compare that checksum with one that you received over a separate channel.
set -eu
umask 022

fail() {
	echo "$0: $1" >&2
	exit 1
}

add_to_apt() {
	keyring=/usr/share/keyrings/cryptoserve-archive-keyring.gpg
	base64 -d >"$keyring" <<'EOF'
@APT_KEYS@
EOF
	echo "deb [signed-by=$keyring] file:$repository ./" >/etc/apt/sources.list.d/cryptoserve.list
	apt-get update
}

add_to_dnf() {
	keyring=/etc/pki/rpm-gpg/RPM-GPG-KEY-cryptoserve
	mkdir -p /etc/pki/rpm-gpg /etc/yum.repos.d
	cat >"$keyring" <<'EOF'
@RPM_KEYS@
EOF
	cat >/etc/yum.repos.d/cryptoserve.repo <<EOF
[cryptoserve]
name=CryptoServe
baseurl=file://$repository
gpgkey=file://$keyring
gpgcheck=1
repo_gpgcheck=1
EOF
}

installed() { command -v "$1" >/dev/null; }

repository=$(dirname "$(realpath "$0")")
case $repository in
*[!A-Za-z0-9/._+~-]*) fail "$repository is not valid in a URL; move the directory to /srv/cryptoserve" ;;
esac
[ -e "$repository/InRelease" ] || fail "$repository holds no repository; copy the whole directory"
[ "$(id -u)" = 0 ] || fail "permission denied; run this script as root"
installed apt-get || installed dnf || fail "this host has neither apt nor dnf; for the CLI, unpack its archive"

if installed apt-get; then
	add_to_apt
fi
if installed dnf; then
	add_to_dnf
fi
echo "Added the CryptoServe repository in $repository."
