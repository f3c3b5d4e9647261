# nfpm definition of the virtual appliance's static files. vm/package.sh stages them in $STAGE.
name: cryptoserve-vm
arch: all
version: $VERSION
version_schema: none
release: "1"
section: admin
maintainer: $MAINTAINER
license: Apache-2.0
description: |-
  host menu and settings of the CryptoServe virtual appliance
  This package holds the console menu, the login banner, the guest agents'
  limits and the boot services. Install it only on a machine that was created
  from the CryptoServe disk image.
umask: 0o022
# An offline machine may have only the packages of its image, so depend on nothing that the 1.4.0 image lacks. Pull in nothing
# that changes networking, as ping's recommended sysctl settings do. The server has no version, so that it can roll back.
depends: [cryptoserve, "systemd (>= 257)", dbus, inotify-tools, iproute2, jq, openssh-client, passwd, sudo]
recommends: [whiptail]
suggests: [cloud-guest-utils, qemu-guest-agent, hyperv-daemons, cifs-utils, nftables, iputils-ping, curl]
contents:
  - { src: $STAGE/usr, dst: /usr, type: tree, expand: true }
scripts:
  postinstall: tools/package/vm/deb/postinst
  preremove: tools/package/vm/deb/prerm
  postremove: tools/package/vm/deb/postrm
