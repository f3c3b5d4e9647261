#!/bin/bash
# Shows the node's setup values above the login prompts: cryptoserve-banner.sh watch|stopped
set -euo pipefail
umask 077 # the banner holds the setup code

data=/var/lib/cryptoserve
issue=/run/cryptoserve.issue
host_key=/etc/ssh/ssh_host_ed25519_key.pub

# agetty replaces \4 with the current IPv4 address. The code of a sealed node is not shown.
describe() {
	jq --raw-output '
		"Console URL: https://\\4:\(.server | split(":") | last)/",
		if .state == "unprovisioned" then
			"Certificate fingerprint:", .fingerprint, "Setup code: \(.code)"
		else
			"This node is \(.state // "set up")."
		end' "$data/setup.json"
}

# show clears the consoles and displays its input.
show() {
	{
		printf '\033[H\033[2JCryptoServe Appliance\n\n'
		cat
		[ ! -f $host_key ] || echo "SSH host key: $(ssh-keygen -lf $host_key | cut -d ' ' -f 2)"
		echo
	} >$issue.new
	mv $issue.new $issue
	agetty --reload
}

if [ "$1" = stopped ]; then
	echo "The node is not running. See 'journalctl --unit cryptoserve'." | show
	exit
fi
# inotifywait also prints a line once it is watching, so no earlier write is missed.
while read -r; do
	[ ! -f $data/setup.json ] || describe | show
done < <(inotifywait --monitor --event moved_to --include '/setup\.json$' $data 2>&1)
exit 1
