#!/usr/bin/env bash
# Builds the CLI archive of one platform: tools/package/cli.sh OS-ARCH OUT. build.sh calls it.
set -euo pipefail
# shellcheck source=tools/package/common.sh
source tools/package/common.sh

export GOOS=${1%-*} GOARCH=${1#*-}
name=cryptoserve-cli-$VERSION-$1
stage=$WORK/$name
format=tar.gz
[ "$GOOS" != windows ] || format=zip

build_client ./tools/cryptoserve "$stage"
program_sbom "$stage/cryptoserve$("$GO" env GOEXE)" "$stage/cryptoserve.cdx.json"
tools/package/copyright.sh ./tools/cryptoserve >"$stage/copyright"
archive "$stage" "$2/$name.$format"
echo "package: created $name.$format"
