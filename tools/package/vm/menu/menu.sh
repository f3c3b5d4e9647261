#!/bin/bash
# Opens the host menu for an administrator who has logged in: sudo cryptoserve-menu
set -uo pipefail

if [[ $# != 0 || $EUID != 0 || ! -t 0 ]]; then
	echo "Run 'sudo cryptoserve-menu' in a terminal to set the hostname, network, DNS, time servers and login." >&2
	exit 2
fi

if ! command -v whiptail >/dev/null; then
	echo "The menu needs whiptail. Install it with 'sudo apt-get install whiptail'." >&2
	exit 1
fi

here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
# shellcheck source=access.sh
source "$here/access.sh" ''
# shellcheck source=pages.sh
source "$here/pages.sh"

# The image describes only the common terminal types.
tput longname &>/dev/null || export TERM=xterm

# An interrupt would hide the result of a change in progress.
trap '' INT QUIT TSTP

logged_in=true
run_menu
