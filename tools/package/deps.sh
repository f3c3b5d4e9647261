#!/usr/bin/env bash
# Installs the Debian packages of missing programs and files: tools/package/deps.sh PROGRAM[:PACKAGE]...
set -euo pipefail

PATH=$PATH:/usr/sbin:/sbin
missing=()
for need in "$@"; do
	command -v "${need%:*}" >/dev/null || [ -e "${need%:*}" ] || missing+=("${need#*:}")
done
if [ "${#missing[@]}" -eq 0 ]; then
	exit 0
fi
if ! command -v apt-get >/dev/null || [ "$(id -u)" != 0 ]; then
	echo "these Debian packages are missing; install them, or run this as root on Debian: ${missing[*]}" >&2
	exit 1
fi
echo "install ${missing[*]}"
export DEBIAN_FRONTEND=noninteractive
apt-get -q update
apt-get -q install -y --no-install-recommends "${missing[@]}"
