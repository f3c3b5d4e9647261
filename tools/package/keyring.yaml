# nfpm definition of the repository's keyring package, which distributes a new signing key before the old one is retired.
name: cryptoserve-archive-keyring
arch: all
version: $VERSION
version_schema: none
release: "1"
section: misc
maintainer: $MAINTAINER
license: Apache-2.0
description: |-
  signing keys of the CryptoServe package repository
  apt uses these keys to verify the repository. Updates of this package add the
  keys for future releases.
umask: 0o022
contents:
  - { src: $STAGE/usr, dst: /usr, type: tree, expand: true }
