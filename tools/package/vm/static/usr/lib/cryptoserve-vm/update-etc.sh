#!/bin/bash
# Copies the package's settings to /etc, except those that the administrator has edited or deleted: update-etc.sh ROOT
#
# As conffiles, they would stop unattended upgrades at dpkg's prompt. A purge would also delete them, and thereby enable
# SSH passwords and cloud-init's network sources.
set -euo pipefail
umask 022
cd "$1"

defaults=usr/share/cryptoserve-vm
# The checksums of every version that was shipped to this machine. The 1.4.0 image had these files without a package.
history=var/lib/cryptoserve-vm/etc.sha256
shipped=("$history" "$defaults/1.4.0.sha256")

# customized FILE: succeeds if the administrator has replaced, deleted or edited the file.
customized() {
	[ ! -L "$1" ] || return 0

	if [ ! -e "$1" ]; then
		grep -q "  $1\$" "${shipped[@]}"
		return
	fi

	! grep -qxF "$(sha256sum "$1")" "${shipped[@]}"
}

update() {
	if customized "$1"; then
		echo "cryptoserve-vm: kept your change to /$1; the default is /$defaults/$1"
		return
	fi

	install -D -m 644 "$defaults/$1" "$1.dpkg-new"
	sync "$1.dpkg-new"
	mv -fT "$1.dpkg-new" "$1"
	sync "${1%/*}"
}

mkdir -p "${history%/*}"
touch "$history"

(cd "$defaults" && find etc -type f -exec sha256sum {} +) | while read -r checksum file; do
	cmp -s "$defaults/$file" "$file" || update "$file"
	grep -qxF "$checksum  $file" "$history" || echo "$checksum  $file" >>"$history"
done
sync "$history" "${history%/*}"
