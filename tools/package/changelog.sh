#!/usr/bin/env bash
# Prints the changelog that Debian policy requires in each package: tools/package/changelog.sh PACKAGE VERSION
set -euo pipefail
cat <<EOF
$1 ($2-1) stable; urgency=medium

  * New version. CHANGELOG.md of the project, which the package cryptoserve
    has as changelog.gz, says what is new.

 -- $MAINTAINER  $(date -R -d "@$SOURCE_DATE_EPOCH")
EOF
