#!/usr/bin/env bash
# Fails if a tree holds a secret, an identity, an unwanted agent or a setting of the build host:
# tools/package/vm/check.sh TREE
set -euo pipefail

here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
cd "$1"

# report labels each line of its input.
report() { sed "s|^|vm: the image contains $1: |"; }

# search is grep for which no match is a success.
search() { grep "$@" || [ $? = 1 ]; }

# nonempty lists the files with content under those of the paths that exist.
nonempty() {
	for path in "$@"; do
		[ ! -e "$path" ] || find "$path" -type f -size +0
	done
}

findings() {
	awk -F: '$2 !~ /^[!*]+$/ { print $1 }' etc/shadow | report 'a password, or a login without one'
	search -rlE -e '^-----BEGIN [A-Z ]*PRIVATE KEY' etc root srv var | report 'a private key'
	nonempty etc/ssh/ssh_host_* root/.ssh home etc/credstore* var/lib/systemd/{random-seed,credential.secret} \
		var/lib/{cryptoserve,cloud,softhsm,urandom} | report 'a secret'
	nonempty etc/{machine-id,hostid} var/lib/dbus/machine-id | report 'a machine ID'
	nonempty usr/sbin/hv_fcopy* | report "Hyper-V's file copy agent"
	nonempty var/log | report 'a log'
	{
		nonempty etc/{resolv.conf,environment} etc/apt/auth.conf* usr/local/share/ca-certificates
		search -rliE '^[^#/]*(proxy|acquire::http)' etc/apt/apt.conf*
		for path in etc/{hostname,hosts} etc/apt/sources.list.d/*; do
			cmp -s "$path" "$here/files/$path" || cmp -s "$path" "$here/static/usr/share/cryptoserve-vm/$path" || echo "$path"
		done
		search -vxFf <(cat usr/share/ca-certificates/mozilla/*) -l etc/ssl/certs/ca-certificates.crt
	} | report 'a setting of the build host'
}

shopt -s inherit_errexit
found=$(findings)
if [ -n "$found" ]; then
	echo "$found" >&2
	exit 1
fi
