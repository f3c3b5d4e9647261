#!/bin/bash
# Shows the menu on an unclaimed machine, and the login prompt on any other: getty.sh AGETTY-ARGUMENT...
#
# Whenever this script exits, systemd resets the terminal and starts it again.
set -uo pipefail

here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=access.sh
source "$here/access.sh" ''

unclaimed || exec /sbin/agetty "$@"

# Repeated interrupts would exceed the unit's start limit, and leave the console dead.
trap '' INT QUIT TSTP

# close_when_claimed ends this menu after the other console or cloud-init has claimed the machine.
close_when_claimed() {
	while [[ -e $marker ]]; do
		sleep 2
	done

	umask 077
	flock "$lock" true # waits for a change in progress
	kill -HUP 0
}

# shellcheck source=pages.sh
source "$here/pages.sh"
close_when_claimed &

if cloud_init_running; then
	echo 'Waiting for cloud-init. If it does not finish, detach its data and reboot.'
fi

while unclaimed; do
	cloud_init_running || run_menu
	sleep 1
done
