# nfpm definition of the CLI. packages.sh stages the generated files in $STAGE and sets the variables.
name: cryptoserve-client
arch: $ARCH
version: $VERSION
version_schema: none
release: "1"
section: admin
maintainer: $MAINTAINER
license: Apache-2.0
description: |-
  command-line client for CryptoServe
  The cryptoserve CLI sets up and manages a CryptoServe Appliance, and encrypts
  and signs with its keys. Install it on workstations. The server package,
  cryptoserve, already includes it.
umask: 0o022
rpm: { buildhost: localhost }
conflicts: [cryptoserve]
contents:
  - { src: $STAGE/usr, dst: /usr, type: tree, expand: true }
  - { src: tools/package/client/lintian-overrides, dst: /usr/share/lintian/overrides/cryptoserve-client, packager: deb, file_info: { mode: 0o644 } }
