#!/bin/bash
# Adds the image's defaults to the network settings that cloud-init has written: seed-network.sh ROOT
#
# Only the image build adds this script to the boot, so that no upgrade changes a machine's networking.
set -euo pipefail
shopt -s nullglob
cd "$1"

config=etc/netplan/50-cloud-init.yaml
defaults=10-netplan-default.network.d

if grep -q 'dhcp4: true$' $config && ! grep -q 'dhcp-identifier:' $config; then
	sed -i -E 's/^( +)dhcp4: true$/&\n\1dhcp-identifier: mac/' $config
	netplan generate
fi

for network in run/systemd/network/10-netplan-*.network; do
	drop_ins=etc/systemd/network/${network##*/}.d

	# An interface with routing domains of its own must not receive other queries.
	grep -qE '^(Domains=.*~|UseDomains=route)' "$network" && continue
	[[ -e $drop_ins ]] || ln -sfT $defaults "$drop_ins"
done
