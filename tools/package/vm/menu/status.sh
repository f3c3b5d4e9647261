# shellcheck shell=bash disable=SC2154 # access.sh sets root and data
# The lines of the login banner.

# agetty replaces \4 with the current IPv4 address. The code of a sealed node is not shown.
describe_node() {
	local claimed=true

	if unclaimed; then
		claimed=false
	fi
	[[ -f $data/setup.json ]] || return 0

	jq --raw-output --argjson claimed $claimed '
		"Console URL: https://\\4:\(.server | split(":") | last)/",
		if .state != "unprovisioned" then
			"This node is \(.state // "set up")."
		elif $claimed then
			"Certificate fingerprint:", .fingerprint, "Setup code: \(.code)"
		else
			"Setup needs a host administrator. Create one in the menu (Alt+F1)."
		end' "$data/setup.json"
}

# describe_time omits the seconds, because each change redraws the consoles.
describe_time() {
	local status

	case $(timedatectl show --property=NTPSynchronized --value) in
	yes) status=synchronized ;;
	no) status='NOT synchronized' ;;
	*) status='synchronization unknown' ;;
	esac
	echo "Time: $(date --utc '+%F %R') UTC ($status)"
}

describe_login() {
	local host_key=$root/etc/ssh/ssh_host_ed25519_key.pub

	[[ ! -f $host_key ]] || echo "SSH host key: $(ssh-keygen -lf "$host_key" | cut -d ' ' -f 2)"
	echo "Host settings: log in and run 'sudo cryptoserve-menu'."
}
