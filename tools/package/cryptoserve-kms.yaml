# nfpm definition of the Kubernetes KMS plugin. packages.sh stages the generated files in $STAGE and sets the variables.
name: cryptoserve-kms
arch: $ARCH
version: $VERSION
version_schema: none
release: "1"
section: admin
maintainer: $MAINTAINER
license: Apache-2.0
description: |-
  Kubernetes KMS v2 plugin for CryptoServe
  The plugin lets kube-apiserver encrypt secrets at rest under a key in a
  CryptoServe Appliance. Install it on each control plane host.
umask: 0o022
rpm: { buildhost: localhost }
contents:
  - { src: $STAGE/usr, dst: /usr, type: tree, expand: true }
  # config.yaml is not a conffile, for the reasons in cryptoserve.yaml.
  - { dst: /etc/cryptoserve-kms, type: dir, file_info: { mode: 0o755 } }
  - { dst: /etc/cryptoserve-kms/config.yaml, type: ghost, packager: rpm, file_info: { mode: 0o644 } }
  - { src: tools/package/kms/lintian-overrides, dst: /usr/share/lintian/overrides/cryptoserve-kms, packager: deb, file_info: { mode: 0o644 } }
scripts:
  postinstall: tools/package/kms/postinstall
  preremove: tools/package/kms/preremove
  postremove: tools/package/kms/postremove
overrides:
  deb: { depends: [systemd-standalone-sysusers | systemd-sysusers] }
  rpm: { depends: [systemd] }
