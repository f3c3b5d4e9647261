# nfpm package definition. packages.sh stages the generated files in $STAGE and sets the variables.
name: cryptoserve
arch: $ARCH
version: $VERSION
version_schema: none
release: "1"
section: admin
maintainer: $MAINTAINER
license: Apache-2.0
description: |-
  HSM-backed cryptography service
  The cryptoserved daemon encrypts, decrypts, signs and authenticates data for
  applications over a REST API, on one node or in a highly available cluster.
  Its master key stays in a PKCS#11 HSM, or in SoftHSM2 for testing. The
  cryptoserve CLI manages nodes, keys and permissions.
umask: 0o022
# The deb does not depend on systemd, because a container needs none.
deb: { breaks: ["systemd (<< 249)"] }
rpm: { buildhost: localhost }
contents:
  - { src: $STAGE/usr, dst: /usr, type: tree, expand: true }
  # The scripts create config.yaml from the example. As a conffile, it would stop unattended upgrades at dpkg's prompt.
  # Up to 1.2.0 it was one. dpkg keeps an obsolete conffile, but rpm deletes or renames it unless it is a ghost.
  - { dst: /etc/cryptoserve, type: dir, packager: deb, file_info: { mode: 0o755 } }
  - { dst: /etc/cryptoserve/config.yaml, type: ghost, packager: rpm, file_info: { mode: 0o644 } }
  - { src: tools/package/files/needrestart.conf, dst: /etc/needrestart/conf.d/cryptoserve.conf, type: config|noreplace, file_info: { mode: 0o644 } }
  - { src: tools/package/files/lintian-overrides, dst: /usr/share/lintian/overrides/cryptoserve, packager: deb, file_info: { mode: 0o644 } }
overrides:
  deb:
    depends:
      - libc6 (>= $GLIBC)
      # An older systemd has both programs without providing their names.
      - systemd-standalone-sysusers | systemd-sysusers | systemd
      - systemd-standalone-tmpfiles | systemd-tmpfiles | systemd
    recommends: [softhsm2]
    provides: ["cryptoserve-client (= $VERSION-1)"]
    conflicts: [cryptoserve-client]
    replaces: [cryptoserve-client]
    scripts: { postinstall: tools/package/deb/postinst, preremove: tools/package/deb/prerm, postremove: tools/package/deb/postrm }
  rpm:
    depends: [glibc >= $GLIBC, systemd >= 249]
    recommends: [softhsm]
    # "replaces" would become Obsoletes, and dnf would then upgrade every workstation to a server.
    provides: [cryptoserve-client = $VERSION-1]
    scripts: { postinstall: tools/package/rpm/post, preremove: tools/package/rpm/preun, postremove: tools/package/rpm/postun }
