#!/usr/bin/env bash
# Prints the directory of glibc 2.28's headers and libraries for an architecture: tools/package/sysroot.sh amd64|arm64
#
# The first call installs them in .cache, from conda-forge. The released PKCS#11 module is linked against them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

# The builds are pinned, so that the packages are reproducible.
case $1 in
amd64) package=sysroot_linux-64=2.28=h4ee821c_9 machine=x86_64 ;;
arm64) package=sysroot_linux-aarch64=2.28=h585391f_9 machine=aarch64 ;;
*)
	echo "sysroot: $1 is not supported; use amd64 or arm64" >&2
	exit 2
	;;
esac

prefix=$PWD/.cache/sysroot-$1
if [ ! -e "$prefix/complete" ]; then
	if ! command -v micromamba >/dev/null; then
		echo "sysroot: micromamba is missing; install it, or run 'make deb', whose PKCS#11 module needs this host's glibc" >&2
		exit 1
	fi
	rm -rf "$prefix"
	micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$package" >&2
	touch "$prefix/complete"
fi
echo "$prefix/$machine-conda-linux-gnu/sysroot"
