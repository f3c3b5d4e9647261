#!/bin/bash
# Generates SSH host keys if the machine has none: host-keys.sh DIR
#
# 'ssh-keygen -A' would also add the missing key types to a machine that has keys, and does not sync them.
set -euo pipefail
cd "$1"

for key in ssh_host_*_key; do
	[ ! -s "$key" ] || exit 0
done

work=$(mktemp -d -p .)
trap 'rm -rf "$work"' EXIT
for type in ed25519 ecdsa; do
	ssh-keygen -q -t "$type" -N '' -f "$work/ssh_host_${type}_key"
done

# The private keys come last, so that the next boot repeats an interrupted run. The banner shows the first of them.
sync "$work"/*
mv -f -t . "$work"/*.pub "$work"/ssh_host_{ed25519,ecdsa}_key
sync .
