# shellcheck shell=bash disable=SC2154 # access.sh sets root, and settings.sh the files
# Reads the host's current settings for the menu's pages.

# servers FILE: prints the servers that the menu has set.
servers() { grep -soP '^(DNS|NTP)=\K.+' "$1"; }

current_dns_servers() {
	local list

	servers "$dns_file" && return
	list=$(sed -n 's/^nameserver //p' "$root/run/systemd/resolve/resolv.conf" 2>/dev/null | xargs)
	echo "${list:-none} (automatic)"
}

current_time_servers() {
	local name

	servers "$time_file" && return
	name=$(timedatectl show-timesync --property=ServerName --value 2>/dev/null)
	echo "${name:-none} (automatic)"
}

# interfaces prints a line for each Ethernet interface that is not part of a bond or bridge.
interfaces() {
	ip -json address | jq --raw-output '
		.[] | select((.ifname | test("^e\\w+$")) and .master == null) |
		[.ifname, .address, (.addr_info[] | select(.family == "inet") | "\(.local)/\(.prefixlen)")] | join("  ")'
}

# active_addresses [SELECTOR...]
active_addresses() { ip -4 -oneline address show scope global "$@" | awk '{ print $4 }'; }

# active_gateway [SELECTOR...]
active_gateway() { ip -4 route show default "$@" | awk '$2 == "via" { print $3; exit }'; }

# static_address INTERFACE: prints nothing for DHCP. A saved address is not active while the link is down.
static_address() {
	grep -soP 'addresses: \[\K[^]]+' "$(network_file "$1")" || active_addresses dev "$1" permanent | head -n 1
}

# current_gateway INTERFACE
current_gateway() { grep -soP 'via: \K[^}]+' "$(network_file "$1")" || active_gateway dev "$1"; }
