#!/usr/bin/env bash
# Fails if the Go toolchain must not build a release: tools/package/toolchain.sh. build.sh calls it.
set -euo pipefail

# From Go 1.27, golang.org/x/net wraps the standard library's HTTP/2 server, which Go 1.27.2 fixes. A version may have a
# suffix, such as " X:jsonv2" for an experiment.
toolchain=$("${GO:-go}" env GOVERSION)
case $toolchain in
go1.27.[01] | go1.27.[01][!0-9]* | go1.27rc* | go1.27beta*)
	echo "package: with $toolchain, an unauthenticated client can crash the HTTP/2 server (CVE-2026-97032);" \
		"build with Go 1.26, or with Go 1.27.2 or later" >&2
	exit 1
	;;
esac
