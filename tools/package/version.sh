#!/usr/bin/env bash
# Prints the version of the work tree, such as 1.3.0 or 1.3.0-dev.20270102030405.g0a1b2c3: tools/package/version.sh
#
# Development builds carry the commit time, so that their packages sort by age, and the commit, because
# `cryptoserve upgrade` restarts a node only if the installed version differs from the running one.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

version=$(sed -n 's/^const Version = "\(.*\)"$/\1/p' appliance/release/release.go)
: "${version:?not found in appliance/release/release.go}"

time=${SOURCE_DATE_EPOCH:-} commit='' changes=''
# A source archive has no .git, and may have been unpacked inside an unrelated repository.
if [ -e .git ] && commit=$(git rev-parse --quiet --verify HEAD); then
	time=${time:-$(git log -1 --no-show-signature --format=%ct)}
	changes=$(git --no-optional-locks status --porcelain --untracked-files=no)
fi
if [[ $version == *-dev ]]; then
	# The length of git's own abbreviation varies between clones.
	version+=${time:+.$(date -u -d "@$time" +%Y%m%d%H%M%S)}${commit:+.g${commit:0:7}}
fi
echo "$version${changes:+-dirty}"
