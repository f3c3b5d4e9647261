#!/usr/bin/env bash
# Lists the cases of TestHostMenu, or runs one on an empty directory: hostmenu.sh [CASE DIR]
# shellcheck source-path=SCRIPTDIR/../../../../tools/package/vm/menu
set -uo pipefail
export LC_ALL=C.UTF-8

fail() {
	echo "line ${BASH_LINENO[-3]}: $*" >&2
	exit 1
}

succeeds() { "$@" || fail "want success: $*"; }

fails() { ! "$@" || fail "want failure: $*"; }

# each succeeds|fails CHECK VALUE...
each() {
	local value

	for value in "${@:3}"; do
		"$1" "$2" "$value" >/dev/null
	done
}

# fake_host replaces the programs that would change this host. They log their arguments, and the one in $broken fails.
fake_host() {
	local program

	broken=
	for program in hostname netplan systemctl groupadd useradd pwconv mkhomedir_helper sync; do
		eval "$program() { called $program \"\$@\"; }"
	done

	# shellcheck disable=SC2120 # a case checks that no password is passed
	chpasswd() {
		cat >"$root/input"
		called chpasswd "$@" || return
		echo 'debian:hash:' >>"$root/etc/shadow"
	}
}

called() {
	echo "$*" >>"$root/calls"
	[[ $1 != "$broken" ]]
}

# new_image includes the account that cloud-init creates from a seed without credentials.
new_image() {
	mkdir -p "$root"/{etc/ssh,run/cloud-init,home/debian/.ssh} "$data" "${marker%/*}"
	echo 'debian:x:1000:1000::/home/debian:/bin/bash' >"$root/etc/passwd"
	echo 'debian:!:' >"$root/etc/shadow"
	touch "$marker" "$root/home/debian/.ssh/authorized_keys"
}

is_open() { succeeds change true; }

is_locked() {
	fails change touch "$root/changed"
	fails test -e "$root/changed"
}

test_validation() {
	each succeeds check_hostname a node-1 Node-1.example.com
	each fails check_hostname '' -a a- a..b a. 'a b' a_b nöde 192.0.2.1 LocalHost "a.$(printf 'b%061d' 0)"

	each succeeds check_address 192.0.2.10/24 10.0.1.0/16 192.0.2.0/31
	each fails check_address '' 192.0.2.10{,/,/0,/33,/08,/24/24} 192.0.2.{0,255,256,010}/24 {0,127,224}.0.0.1/8

	gateway() { check_gateway 192.0.2.10/25 "$1"; }
	each succeeds gateway '' 192.0.2.{1,126}
	each fails gateway 192.0.2.{0,10,127,129,1/25} 192.0.1.1 router

	each succeeds check_dns_servers '' '192.0.2.1  2001:db8::1'
	each fails check_dns_servers 'example.com 192.0.2.1' '192.0.2.1 192.0.2' 192.0.2.1,192.0.2.2 1::2::3 -v

	each succeeds check_time_servers '' 'ntp.example.com 192.0.2.1 2001:db8::1'
	each fails check_time_servers '192.0.2.256 ntp' ntp:123 '*'

	each succeeds check_password 'twelve: "12"'
	each fails check_password '' 'only eleven' 'twelve lëtters' $'twelve letters\nroot:x'
	fails check_repeated 'twelve letters' '*'

	each succeeds check_ssh_key ''
	each fails check_ssh_key 'ssh-ed25519 AAAA' id_ed25519.pub
}

test_rollback() {
	local setting

	succeeds change set_hostname node-1
	succeeds change set_network eth0 192.0.2.10/24 192.0.2.1
	succeeds change set_dns_servers 192.0.2.53
	succeeds change set_time_servers ntp.example.com
	succeeds grep -qF 192.0.2.10/24 "$root/etc/netplan/90-cryptoserve-eth0.yaml"
	cp -r "$root/etc" "$root/before"

	while IFS=, read -ra setting; do
		broken=${setting[0]}
		: >"$root/calls"

		fails change "${setting[@]:1}"
		succeeds diff -r "$root/before" "$root/etc"
		# The previous configuration is activated again.
		succeeds test "$(grep -cE "^$broken (--file|apply|restart)" "$root/calls")" = 2
	done <<-EOF
		hostname,set_hostname,node-2
		netplan,set_network,eth0,192.0.2.11/24,192.0.2.1
		netplan,set_network,eth1,192.0.2.11/24,192.0.2.1
		systemctl,set_dns_servers,192.0.2.54
		systemctl,set_time_servers,,
	EOF
}

# answer ANSWER...: replaces whiptail, which then logs its arguments and gives these answers. "=" keeps a field's text.
answer() {
	printf '%s\n' "$@" >"$root/answers"
	: >"$root/shown"

	dialog() {
		local next

		echo "$*" >>"$root/shown"
		[[ $* =~ --(menu|inputbox|passwordbox) ]] || return 0

		read -r next <"$root/answers" || return
		sed -i 1d "$root/answers"
		[[ $next != = ]] || next=${!#}
		echo "$next"
	}
}

shown() { grep -q "$1" "$root/shown"; }

test_rejected_value_is_shown_and_kept() {
	answer 'ssh-ed25519 AAAAtypo' ''
	succeeds ask inputbox Key Text '' check_ssh_key

	succeeds shown '^Invalid input .*ssh-ed25519 AAAAtypo'
	succeeds shown '^Key .* ssh-ed25519 AAAAtypo$'
}

test_rejected_password_is_not_shown() {
	answer secret
	fails ask passwordbox Password Text '' check_password

	succeeds shown '^Invalid input'
	fails shown secret
}

test_network_page_offers_current_values() {
	interfaces() { echo eth0; }
	ip() { :; } # the link is down
	succeeds change set_network eth0 192.0.2.10/24 192.0.2.1

	answer eth0 Static 192.0.2.11/24 =
	succeeds network_page
	succeeds shown '^Address method --default-item Static .*192.0.2.10/24.*gateway: 192.0.2.1'
	succeeds shown '^Static address .* 192.0.2.10/24$'
	succeeds test "$(static_address eth0) $(current_gateway eth0)" = '192.0.2.11/24 192.0.2.1'

	answer eth0 DHCP
	succeeds network_page
	succeeds grep -q 'dhcp-identifier: mac' "$(network_file eth0)"
	fails grep 192.0.2 "$(network_file eth0)"
}

test_interrupt_does_not_prevent_rollback() {
	netplan() {
		kill -INT "$BASHPID"
		kill -HUP "$BASHPID"
		return 1
	}

	fails change set_network eth0 '' ''
	fails test -e "$root/etc/netplan/90-cryptoserve-eth0.yaml"
}

test_upgraded_machine_needs_login() {
	rm "$marker"
	is_locked

	logged_in=true
	is_open
}

test_claim_locks_permanently() {
	local file text

	while read -r file text; do
		new_image
		is_open

		echo "$text" >"$root/$file"
		is_locked

		rm "$root/$file"
		echo 'debian:!:' >"$root/etc/shadow"
		is_locked
	done <<-EOF
		etc/shadow root:hash:
		etc/ssh/sshd_config TrustedUserCAKeys /etc/ssh/ca.pub
		home/debian/.ssh/authorized_keys ssh-ed25519 AAAA
		var/lib/cryptoserve/node.json {}
		var/lib/cryptoserve/node.json.unfinished {}
		var/lib/cryptoserve/join.json {}
	EOF
}

test_unreadable_accounts_lock() {
	rm "$root/etc/passwd"
	is_locked
}

test_failed_program_does_not_claim() {
	PATH=/nonexistent fails has_administrator
}

test_failed_program_does_not_hide_a_key() {
	echo 'ssh-ed25519 AAAA' >"$root/home/debian/.ssh/authorized_keys"
	PATH=/nonexistent succeeds has_administrator
}

test_waits_for_cloud_init() {
	touch "$root/run/cloud-init/enabled"
	is_locked

	touch "$root/run/cloud-init/result.json"
	is_open
}

test_unfinished_administrator_keeps_menu_open() {
	broken=chpasswd
	fails change set_administrator debian 'twelve letters' ''
	succeeds grep -q ^chpasswd "$root/calls"
	is_open
}

test_only_one_console_creates_administrator() {
	succeeds change fails flock --nonblock "$lock" true

	change set_administrator debian 'secret of the screen' '' &
	change set_administrator debian 'secret of the serial port' '' &
	wait

	succeeds test "$(grep -c ^chpasswd "$root/calls")" = 1
	succeeds grep -q '^debian:secret of' "$root/input"
	fails grep secret "$root/calls"
	is_locked
}

if (($# == 0)); then
	compgen -A function test_
	exit
fi

menu=$(dirname "${BASH_SOURCE[0]}")/../../../../tools/package/vm/menu
source "$menu/access.sh" "${2:?}" || exit
here=$menu source "$menu/pages.sh" || exit

fake_host
new_image
"$1"
