#!/usr/bin/env bash
# Unpacks Debian packages and their missing dependencies into a directory: tools/dev/unpack.sh DIR PACKAGE...
#
# Tests use it for servers. Unlike an installation, it runs no maintainer script, so it creates no account and starts no
# service. Add DIR/usr/sbin to PATH and DIR/usr/lib/TRIPLET to LD_LIBRARY_PATH to run the programs.
set -euo pipefail

mkdir -p "$1"
dir=$(realpath "$1")
shift
missing=()
for package in "$@"; do
	[ -e "$dir/.unpacked-$package" ] || missing+=("$package")
done
if [ "${#missing[@]}" -eq 0 ]; then
	exit 0
fi
if ! command -v apt-get >/dev/null || [ "$(id -u)" != 0 ]; then
	echo "run this as root on Debian to download these packages: ${missing[*]}" >&2
	exit 1
fi
archives=$(mktemp -d)
trap 'rm -rf "$archives"' EXIT
echo "unpack ${missing[*]}"
apt-get -q update
apt-get -q install -y --no-install-recommends --download-only --reinstall -o Dir::Cache::archives="$archives" \
	-o APT::Sandbox::User=root "${missing[@]}"
for archive in "$archives"/*.deb; do
	dpkg-deb --extract "$archive" "$dir"
done
for package in "${missing[@]}"; do
	touch "$dir/.unpacked-$package"
done
