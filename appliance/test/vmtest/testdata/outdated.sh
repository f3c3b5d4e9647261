#!/usr/bin/env bash
# Builds an image like IMAGE, but without Debian's security updates: outdated.sh IMAGE OUT
set -euo pipefail
umask 022
export PATH=$PATH:/usr/sbin:/sbin

scripts=$(dirname "${BASH_SOURCE[0]}")/../../../../tools/package/vm
version=${1##*/cryptoserve-}
version=${version%-amd64.qcow2}
work=$(mktemp -d -p "${TMPDIR:-/var/tmp}")
trap 'rm -rf --one-file-system "$work"' EXIT

# This prefers the last point release to trixie-security and trixie-updates. configure.sh removes the option.
"$scripts/base.sh" "$work/tree" --aptopt='APT::Default-Release "trixie"'
"$scripts/configure.sh" "$work/tree" "$version" "${1%/*}"
"$scripts/disk.sh" "$work/tree" "$work/disk.raw"

mkdir -p "${2%/*}"
qemu-img convert -f raw -O qcow2 "$work/disk.raw" "$2"
