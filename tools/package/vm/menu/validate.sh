# shellcheck shell=bash
# Validates the menu's input. Each check_ function prints the problem and fails if it rejects its last argument.

reject() {
	echo "$*"
	return 1
}

# is_ipv4 rejects leading zeros, which some programs read as octal, and the ranges that are not unicast.
is_ipv4() {
	local octet='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])'

	[[ $1 =~ ^$octet(\.$octet){3}$ ]] || return
	((${1%%.*} > 0 && ${1%%.*} < 224))
}

is_ipv6() { perl -MSocket=inet_pton,AF_INET6 -e 'exit !inet_pton AF_INET6, shift' -- "$1"; }

is_address() { is_ipv4 "$1" || is_ipv6 "$1"; }

# is_dns_name follows RFC 1123, section 2.1. A numeric last label is a mistyped address.
is_dns_name() {
	local label='[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?'

	[[ ${#1} -le 253 && $1 =~ ^$label(\.$label)*$ && ${1##*.} == *[!0-9]* ]]
}

ipv4_number() {
	local a b c d

	IFS=. read -r a b c d <<<"$1"
	echo $((a << 24 | b << 16 | c << 8 | d))
}

# in_subnet ADDRESS/PREFIX HOST: succeeds if HOST is one of the subnet's host addresses.
in_subnet() {
	local size=$((1 << (32 - ${1#*/})))
	local first=$(($(ipv4_number "${1%/*}") / size * size))
	local offset=$(($(ipv4_number "$2") - first))
	# A /31 has no network or broadcast address (RFC 3021).
	local reserved=$((size > 2))

	((offset >= reserved && offset < size - reserved))
}

check_hostname() {
	if ((${#1} > 63)) || ! is_dns_name "$1"; then
		reject "Enter a DNS name of up to 63 letters, digits, hyphens and dots."
	elif [[ .${1,,}. == *.localhost.* ]]; then
		reject "The name localhost is reserved. Choose another name."
	fi
}

check_address() {
	if [[ ! $1 =~ ^[0-9.]+/([1-9]|[12][0-9]|3[01])$ ]] || ! is_ipv4 "${1%/*}"; then
		reject "Enter an IPv4 address and a prefix length, such as 192.0.2.10/24."
	elif [[ $1 == 127.* ]] || ! in_subnet "$1" "${1%/*}"; then
		reject "That is a loopback, network or broadcast address. Enter a host address."
	fi
}

# check_gateway ADDRESS/PREFIX GATEWAY
check_gateway() {
	[[ -n $2 ]] || return 0

	if ! is_ipv4 "$2" || ! in_subnet "$1" "$2"; then
		reject "Enter an address in the subnet of $1, without a prefix length."
	elif [[ $2 == "${1%/*}" ]]; then
		reject "That is this host's address. Enter the router's address."
	fi
}

check_dns_servers() {
	local server servers

	read -ra servers <<<"$1"
	for server in "${servers[@]}"; do
		is_address "$server" || reject "Enter IP addresses, separated by spaces." || return
	done
}

check_time_servers() {
	local server servers

	read -ra servers <<<"$1"
	for server in "${servers[@]}"; do
		is_dns_name "$server" && continue
		is_address "$server" || reject "Enter DNS names or IP addresses, separated by spaces." || return
	done
}

# check_password accepts only characters that both consoles can type at the login prompt.
check_password() {
	local LC_ALL=C

	[[ $1 =~ ^[[:print:]]{12,256}$ ]] || reject "Enter 12 to 256 printable ASCII characters."
}

# check_repeated PASSWORD REPEATED
check_repeated() {
	[[ $1 == "$2" ]] || reject "The passwords differ. Type it again, or cancel to start over."
}

key_fingerprint() { ssh-keygen -lf - <<<"$1" 2>/dev/null | grep -oE 'SHA256:\S{43}'; }

# check_ssh_key also tests the line's form, because ssh-keygen accepts certificates and known_hosts entries.
check_ssh_key() {
	local form='^(ssh|ecdsa|sk)-[^ ]+ AAAA[[:print:]]+$'

	[[ -n $1 ]] || return 0
	if [[ ! $1 =~ $form || ${1%% *} == *-cert-* ]] || ! key_fingerprint "$1" >/dev/null; then
		reject "Enter the whole line of a public key file, such as id_ed25519.pub."
	fi
}
