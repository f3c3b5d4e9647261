# shellcheck shell=bash disable=SC2154 # the caller sets here and sources access.sh
# The menu's pages. A page changes nothing until it has all of its answers.

# shellcheck source=validate.sh
source "$here/validate.sh"
# shellcheck source=settings.sh
source "$here/settings.sh"
# shellcheck source=current.sh
source "$here/current.sh"
# shellcheck source=dialogs.sh
source "$here/dialogs.sh"

export LC_ALL=C.UTF-8
# The default is also cloud-init's.
account=${SUDO_USER:-debian}
[[ $account != root ]] || account=debian

hostname_page() {
	local name saved='The hostname is set.'
	local text="Enter this host's name, such as node-1 or node-1.example.com. Each node of a cluster needs its own."

	$logged_in && saved+=" The node sees it after 'sudo systemctl restart cryptoserve'."
	has_node && text+="\n\nThis does not change the node's certificate or cluster address."

	name=$(ask inputbox 'Set hostname' "$text" "$(hostname)" check_hostname) || return
	save "$saved" set_hostname "$name"
}

choose_interface() {
	local name addresses items=()

	while read -r name addresses; do
		items+=("$name" "  ${addresses:0:50}")
	done < <(interfaces)

	if ((${#items[@]} == 0)); then
		tell 'No interface' 'This machine has no Ethernet interface to configure. Add one in the hypervisor.'
		return 1
	fi

	choose 'Network interface' 'Select an interface with the arrow keys.' '' "${items[@]}"
}

network_page() {
	local interface method=DHCP address gateway shown text

	if $logged_in && ! has_password "$account"; then
		tell 'Password needed' 'A wrong address would lock you out. First set a console password under Administrator.'
		return
	fi

	interface=$(choose_interface) || return
	address=$(static_address "$interface")
	gateway=$(current_gateway "$interface")
	[[ -z $address ]] || method=Static

	shown=${address:-$(active_addresses dev "$interface" | xargs)}
	text="Current address: ${shown:-none} ($method)"
	text+="\nCurrent gateway: ${gateway:-none}\n\nHow does $interface get its IPv4 address?"
	method=$(choose 'Address method' "$text" $method \
		DHCP '  From a DHCP server' Static '  Enter an address and a gateway') || return

	if [[ $method == Static ]]; then
		address=$(ask inputbox 'Static address' \
			'Enter the IPv4 address and prefix length, such as 192.0.2.10/24.' "$address" check_address) || return
		gateway=$(ask inputbox 'Default gateway' \
			"Enter the router's address, or leave it empty for none. Give only one interface a gateway." \
			"$gateway" check_gateway "$address") || return
		text="Address: $address\nGateway: ${gateway:-none}"
	else
		address=
		gateway=
		text="Address: from DHCP"
	fi

	text+="\n\nThis replaces all settings of $interface, and can interrupt connections. The servers on the DNS page stay."
	has_node && text+="\n\nThe node's certificate and cluster address do not change. Clients and peers may lose access."

	confirm 'Confirm network' "Interface: $interface\n$text" || return
	save "The interface $interface is configured." set_network "$interface" "$address" "$gateway"
}

dns_page() {
	local list text='Enter IP addresses, separated by spaces.\nLeave it empty to use those from DHCP or cloud-init.'
	text+="\n\nCurrent: $(current_dns_servers)"

	list=$(ask inputbox 'DNS servers' "$text" "$(servers "$dns_file")" check_dns_servers) || return
	save 'The name servers are set.' set_dns_servers "$list"
}

time_page() {
	local list text='Enter the names or addresses of NTP servers, separated by spaces.'
	text+="\nLeave it empty to use those from DHCP or cloud-init, or Debian's pool."
	text+="\n\nCurrent: $(current_time_servers)"

	list=$(ask inputbox 'Time servers' "$text" "$(servers "$time_file")" check_time_servers) || return
	save 'The time servers are set. The login banner shows whether the clock is synchronized.' set_time_servers "$list"
}

administrator_page() {
	local password key
	local text="Choose a password of at least 12 characters for the user $account."
	text+=" It works only on this screen and the serial console."
	text+=" The screen uses the US keyboard layout."

	password=$(ask passwordbox 'Console password' "$text" '' check_password) || return
	ask passwordbox 'Repeat password' 'Enter the password again.' '' check_repeated "$password" >/dev/null || return

	text="SSH accepts only keys. Enter a public key to add, or leave it empty."
	text+="\n\nTo avoid typing a key, put it on a web server and leave this empty. Then log in here as $account,"
	text+=" fetch it, and add it only if its fingerprint is right:\n"
	text+="\n  curl -fO http://SERVER/key.pub"
	text+="\n  ssh-keygen -lf key.pub"
	text+="\n  mkdir -p .ssh; cat key.pub >>.ssh/authorized_keys"
	key=$(ask inputbox 'SSH public key' "$text" '' check_ssh_key) || return

	text="User: $account\nNew SSH key: $(key_fingerprint "$key" || echo none)"
	$logged_in || text+="\n\nThis closes the menu and shows the setup code. The menu then needs this user's login."

	confirm 'Confirm administrator' "$text" || return
	save "The credentials of $account are set." set_administrator "$account" "$password" "$key"
}

# choose_page DEFAULT
choose_page() {
	local addresses gateway items
	local text='Configure this host. Select Administrator last: it closes this menu and shows the setup code.'

	addresses=$(active_addresses | xargs)
	gateway=$(active_gateway)
	mapfile -t items < <(printf '%s\n  %.50s\n' \
		Hostname "$(hostname)" \
		Network "${addresses:-no address yet}, gateway ${gateway:-none}" \
		DNS "$(current_dns_servers)" \
		Time "$(current_time_servers)" \
		Administrator "Password and SSH key of $account")

	if $logged_in; then
		text='Select a setting to change.'
		items+=(Exit '')
	fi
	dialog 'Host menu' --nocancel --default-item "$1" --menu -- "$text" 15 $width 6 "${items[@]}"
}

run_menu() {
	local page=Hostname

	while may_change && page=$(choose_page "$page"); do
		case $page in
		Hostname) hostname_page ;;
		Network) network_page ;;
		DNS) dns_page ;;
		Time) time_page ;;
		Administrator) administrator_page ;;
		*) break ;;
		esac
	done
	clear
}
