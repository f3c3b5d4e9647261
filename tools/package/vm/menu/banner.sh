#!/bin/bash
# Shows the node's setup values and time above the login prompts: banner.sh watch|stopped
set -euo pipefail
umask 077 # the banner holds the setup code

here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=access.sh
source "$here/access.sh" ''
# shellcheck source=status.sh
source "$here/status.sh"

issue=/run/cryptoserve.issue

# show clears the consoles and displays its input.
show() {
	{
		printf '\033[H\033[2JCryptoServe Appliance\n\n'
		cat
		describe_login
		echo
	} >$issue.new
	mv $issue.new $issue
	agetty --reload
}

# events prints a line when setup.json is replaced or the marker is removed, and also once it is watching.
events() {
	local directories=("$data")

	[[ ! -e $marker ]] || directories+=("${marker%/*}")
	inotifywait --monitor --event moved_to,delete --include '/(setup\.json|first-boot)$' "${directories[@]}" 2>&1
}

if [[ $1 == stopped ]]; then
	echo "The node is not running. See 'journalctl --unit cryptoserve'." | show
	exit
fi

# agetty misses a reload between printing the banner and waiting for input, so reload after each timeout (a status
# above 128) too. It redraws only if the text has changed.
while read -r -t 10 || (($? > 128)); do
	{
		describe_node
		describe_time
	} | show
done < <(events)
exit 1
