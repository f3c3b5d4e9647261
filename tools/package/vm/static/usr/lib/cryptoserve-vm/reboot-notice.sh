#!/bin/bash
# Reports whether installed updates need a reboot: reboot-notice.sh ROOT
#
# It always succeeds, because apt fails if a hook does.
set -u
cd "$1" || exit 0

has_new_kernel() { [[ -L vmlinuz && $(readlink vmlinuz) != */vmlinuz-$(uname -r) ]]; }

# runs_replaced_code ignores apt, which is about to exit, and the node's program, which 'cryptoserve upgrade' restarts.
runs_replaced_code() {
	local maps

	while read -r maps; do
		grep -qsxE 'apt(-get)?' "${maps%/*}/comm" && continue
		grep -sE ' /usr/.* \(deleted\)$' "$maps" | grep -qv ' /usr/bin/cryptoserve' && return 0
	done < <(grep -lsF '(deleted)' proc/[0-9]*/maps)

	return 1
}

if has_new_kernel || runs_replaced_code || [[ -e run/reboot-required ]]; then
	echo "cryptoserve-vm: a reboot is needed to finish the upgrade. In a cluster, reboot one machine at a time."
fi
