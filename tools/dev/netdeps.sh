#!/usr/bin/env bash
# Installs ip and iptables for the cluster tests, if they are missing: tools/dev/netdeps.sh
#
# Those tests run each node in its own network namespace, which needs Linux and root. Without both,
# this script installs nothing.
set -euo pipefail

if [ "$(uname -s)" != Linux ] || [ "$(id -u)" != 0 ]; then
	exit 0
fi
PATH=$PATH:/usr/sbin:/sbin
missing=()
command -v ip >/dev/null || missing+=(iproute)
command -v iptables >/dev/null || missing+=(iptables)
if [ "${#missing[@]}" -eq 0 ]; then
	exit 0
fi
echo "netdeps: install ${missing[*]}"
if command -v apt-get >/dev/null; then
	export DEBIAN_FRONTEND=noninteractive
	apt-get -q update
	apt-get -q install -y --no-install-recommends "${missing[@]/%iproute/iproute2}"
elif command -v dnf >/dev/null; then
	dnf -q -y install "${missing[@]}"
else
	echo "netdeps: neither apt-get nor dnf found; install iproute2 and iptables manually" >&2
	exit 1
fi
