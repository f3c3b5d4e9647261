# shellcheck shell=bash
# Decides whether the menu may be used without a login: source access.sh ROOT
#
# ROOT is empty, except in tests.
root=$1
data=$root/var/lib/cryptoserve
# Only the image build creates the marker, so neither an upgrade nor erasing the node can reopen the menu.
marker=$root/var/lib/cryptoserve-vm/first-boot
lock=$root/run/cryptoserve-menu.lock
# Only menu.sh, which needs sudo, sets this to true.
logged_in=false

# has_line PATTERN FILE... succeeds if any line, in lower case, matches. It skips missing files.
has_line() {
	local file lines line

	for file in "${@:2}"; do
		[[ -f $file ]] || continue

		mapfile -t lines <"$file" || return 0
		for line in "${lines[@]}"; do
			[[ ${line,,} =~ $1 ]] && return 0
		done
	done

	return 1
}

# has_administrator succeeds if anyone can log in, or if the accounts cannot be read. An account alone does not count:
# cloud-init creates one even from a seed that has no credential.
has_administrator() {
	local accounts entry home
	# After a power cut, pwconv can leave the placeholder "x", which is not a password.
	local no_password='^[^:]*:([!*]|x:)'
	local other_keys='^\s*(trustedusercakeys|authorizedkeyscommand|authorizedkeysfile)\b'

	[[ -s $root/etc/passwd && -s $root/etc/shadow ]] || return 0

	# Use only builtins: the status of a killed program would either open the menu or lock everyone out.
	mapfile -t accounts <"$root/etc/shadow" || return 0
	for entry in "${accounts[@]}"; do
		[[ $entry =~ $no_password ]] || return 0
	done

	while IFS=: read -r _ _ _ _ _ home _; do
		has_line '^\s*[^#[:space:]]' "$root$home"/.ssh/authorized_keys{,2} && return 0
	done <"$root/etc/passwd"

	has_line "$other_keys" "$root"/etc/ssh/sshd_config{,.d/*}
}

# has_password ACCOUNT
has_password() { grep -q "^$1:[^!*:]" "$root/etc/shadow"; }

# has_node also counts a setup, restore or join that has only begun.
has_node() { [[ -e $data/node.json || -e $data/node.json.unfinished || -e $data/join.json ]]; }

cloud_init_running() { [[ -e $root/run/cloud-init/enabled && ! -e $root/run/cloud-init/result.json ]]; }

# unclaimed succeeds on a new image with no administrator and no node. Once it has seen either, it fails permanently.
unclaimed() {
	[[ -e $marker ]] || return 1
	has_administrator || has_node || return 0

	# A power cut must not keep the marker's removal and lose the credentials.
	sync --file-system "$root/etc"
	rm -f "$marker"
	sync "${marker%/*}"
	return 1
}

may_change() {
	$logged_in && return 0
	! cloud_init_running && unclaimed
}

# change COMMAND...: runs one change at a time. It checks access again, because a page can stay open indefinitely.
change() (
	# Ctrl-C or a lost connection must not separate a change from its rollback.
	trap '' HUP INT QUIT PIPE TERM TSTP
	umask 077
	exec 9>"$lock" || return
	flock 9 || return

	if ! may_change; then
		echo "The menu needs the administrator's login." >&2
		return 1
	fi

	umask 022
	"$@" 9>&-
)
