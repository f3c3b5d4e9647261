# nfpm definition of the PKCS#11 module. packages.sh stages the generated files in $STAGE and sets the variables.
name: cryptoserve-pkcs11
arch: $ARCH
version: $VERSION
version_schema: none
release: "1"
section: admin
maintainer: $MAINTAINER
license: Apache-2.0
description: |-
  PKCS#11 module for CryptoServe
  The module lets nginx, Java, OpenSSH and other PKCS#11 applications sign with
  keys in a CryptoServe Appliance. Install it on the application's host.
umask: 0o022
rpm: { buildhost: localhost }
contents:
  - { src: $STAGE/usr, dst: /usr, type: tree, expand: true }
  - { src: $STAGE/libcryptoserve-pkcs11.so, dst: /usr/lib/$MULTIARCH/pkcs11/, packager: deb, expand: true }
  - { src: $STAGE/libcryptoserve-pkcs11.so, dst: /usr/lib64/pkcs11/, packager: rpm, expand: true, file_info: { mode: 0o755 } }
  # The package creates no pkcs11.yaml. Without one, the module stays idle in the programs that p11-kit loads it into.
  - { dst: /etc/cryptoserve, type: dir, file_info: { mode: 0o755 } }
  - { src: tools/package/pkcs11/lintian-overrides, dst: /usr/share/lintian/overrides/cryptoserve-pkcs11, packager: deb, file_info: { mode: 0o644 } }
overrides:
  deb: { depends: ["libc6 (>= $GLIBC)"] }
  rpm: { depends: [glibc >= $GLIBC] }
