#!/usr/bin/env bash
# Builds the package cryptoserve-vm from the directories static and menu: tools/package/vm/package.sh OUT
#
# tools/package/build.sh calls it. The directory files is not packaged: each machine owns its copy of those files.
set -euo pipefail

here=tools/package/vm
export STAGE=$WORK/vm
units=$STAGE/usr/lib/systemd/system
doc=$STAGE/usr/share/doc/cryptoserve-vm

cp -r "$here/static" "$STAGE"
gzip -9n "$STAGE"/usr/share/man/man8/*

cp "$here"/menu/*.sh "$STAGE/usr/lib/cryptoserve-vm/"
install -D -m 644 "$here/menu/getty.conf" "$units/getty@tty1.service.d/10-cryptoserve.conf"
install -D -m 644 "$here/menu/serial-getty.conf" "$units/serial-getty@ttyS0.service.d/10-cryptoserve.conf"
mkdir "$STAGE/usr/sbin"
ln -s ../lib/cryptoserve-vm/menu.sh "$STAGE/usr/sbin/cryptoserve-menu"

install -D -m 644 tools/package/files/copyright-keyring "$doc/copyright"
tools/package/changelog.sh cryptoserve-vm "$VERSION" | gzip -9n >"$doc/changelog.Debian.gz"

chmod -R u=rwX,go=rX "$STAGE"
find "$STAGE" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
nfpm package --config tools/package/cryptoserve-vm.yaml --packager deb --target "$1"
