# shellcheck shell=bash disable=SC2154 # access.sh sets root and logged_in
# Writes and activates validated settings. Call the set_ functions only through change.
#
# Callers test the result, which disables 'set -e', so each step checks its own.
dns_file=$root/etc/systemd/resolved.conf.d/cryptoserve-menu.conf
time_file=$root/etc/systemd/timesyncd.conf.d/cryptoserve-menu.conf

# network_file INTERFACE
network_file() { echo "$root/etc/netplan/90-cryptoserve-$1.yaml"; }

# write_file FILE MODE TEXT: replaces a file atomically and durably, or removes it if TEXT is empty.
write_file() {
	local file=$1 mode=$2 text=$3

	mkdir -p "${file%/*}" || return
	if [[ -z $text ]]; then
		rm -f "$file" || return
	else
		install -m 600 /dev/null "$file.new" || return
		printf '%s\n' "$text" >"$file.new" || return
		chmod "$mode" "$file.new" || return
		sync "$file.new" || return
		mv -fT "$file.new" "$file" || return
	fi
	sync "${file%/*}"
}

# configure FILE MODE TEXT COMMAND...: writes a file and activates it with a command, or else rolls back.
configure() {
	local file=$1 mode=$2 text=$3 activate=("${@:4}") previous=

	if [[ -e $file ]]; then
		previous=$(cat "$file") || return
	fi

	if write_file "$file" "$mode" "$text" && "${activate[@]}"; then
		return 0
	fi

	write_file "$file" "$mode" "$previous" || return
	"${activate[@]}" &>/dev/null
	echo "The previous configuration was restored." >&2
	return 1
}

set_hostname() {
	configure "$root/etc/hostname" 644 "${1,,}" hostname --file "$root/etc/hostname" || return

	# The node's sandbox hides the new name until a restart, which is harmless only before setup.
	$logged_in || systemctl --no-block try-restart cryptoserve
}

# netplan_config INTERFACE ADDRESS GATEWAY: an empty address selects DHCP.
#
# Netplan would merge this with another definition that has the same ID. With an ID that sorts first, it replaces the
# definitions of the image and cloud-init instead, because systemd-networkd uses only the first match.
netplan_config() {
	cat <<-EOF
		# cryptoserve-menu replaces this file.
		network:
		  version: 2
		  ethernets:
		    00-$1:
		      match: {name: "$1"}
	EOF

	if [[ -z $2 ]]; then
		echo "      dhcp4: true"
		echo "      dhcp-identifier: mac"
		echo "      dhcp4-overrides: {use-domains: true}"
	else
		echo "      addresses: [$2]"
	fi
	[[ -z $3 ]] || echo "      routes: [{to: default, via: $3}]"
}

# set_network INTERFACE ADDRESS GATEWAY
set_network() {
	local networks=$root/etc/systemd/network
	# These drop-ins resolve .local. Earlier images lack them.
	local defaults=10-netplan-default.network.d drop_ins=10-netplan-00-$1.network.d

	if [[ -d $networks/$defaults && ! -e $networks/$drop_ins ]]; then
		ln -sfT $defaults "$networks/$drop_ins" || return
	fi

	configure "$(network_file "$1")" 600 "$(netplan_config "$@")" netplan apply
}

# restart UNIT: a rollback must not be refused because of the unit's start limit.
restart() {
	systemctl reset-failed "$1" 2>/dev/null
	systemctl restart "$1"
}

# The routing domain "~." gives these servers precedence over those from DHCP, except for DHCP's own domain.
set_dns_servers() {
	local text=

	[[ -z $1 ]] || printf -v text '[Resolve]\nDNS=\nDNS=%s\nDomains=~. ~local' "$1"
	configure "$dns_file" 644 "$text" restart systemd-resolved
}

# Earlier images lack the limit that accepts a domain controller without a time source.
set_time_servers() {
	local text=

	[[ -z $1 ]] || printf -v text '[Time]\nNTP=\nNTP=%s\nRootDistanceMaxSec=30' "$1"
	configure "$time_file" 644 "$text" restart systemd-timesyncd
}

# create_administrator ACCOUNT: creates an account like cloud-init's, or completes one after a power cut.
create_administrator() {
	write_file "$root/etc/sudoers.d/cryptoserve-menu" 440 "$1 ALL=(ALL) NOPASSWD:ALL" || return

	if ! id "$1" &>/dev/null; then
		groupadd --force "$1" || return
		useradd --shell /bin/bash --gid "$1" --groups adm,sudo "$1" || return
	fi

	pwconv || return
	mkhomedir_helper "$1" 077
}

# add_ssh_key ACCOUNT KEY
add_ssh_key() {
	local home file keys=

	home=$(getent passwd "$1" | cut -d: -f6) || return
	file=$root$home/.ssh/authorized_keys
	if [[ -e $file ]]; then
		grep -qxF -- "$2" "$file" && return 0
		keys=$(cat "$file")$'\n' || return
	fi

	install -d -m 700 -o "$1" "${file%/*}" || return
	# sshd can read the file even if a power cut precedes chown.
	write_file "$file" 644 "$keys$2" || return
	chown "$1:" "$file"
}

# set_administrator ACCOUNT PASSWORD KEY
#
# Setting the password locks the menu. A power cut therefore leaves either an open menu or a working login.
set_administrator() {
	if ! $logged_in || ! id "$1" &>/dev/null; then
		create_administrator "$1" || return
		sync --file-system "$root/etc" || return
	fi

	# printf is a builtin, so the password is in no process's arguments.
	printf '%s:%s\n' "$1" "$2" | chpasswd || return

	if [[ -n $3 ]] && ! add_ssh_key "$1" "$3"; then
		echo "The password was set, but the key was not added. Log in at the console and add it again." >&2
		return 1
	fi
	sync --file-system "$root/etc"
}
