#!/usr/bin/env bash
# Prints the directory in which tests should create temporary files: tools/dev/testdir.sh
#
# It prefers a memory file system, provided that it has enough space and is not mounted noexec.
set -euo pipefail

memory=/dev/shm
room=$((6 << 20)) # KiB; several times the peak use of the tests and the compiler

if [ -w "$memory" ] && [ "$(stat -f -c %T "$memory")" = tmpfs ] &&
	[ "$(df --output=avail -k "$memory" | tail -n 1)" -ge "$room" ] &&
	[ "$(awk '/^MemAvailable:/ {print $2}' /proc/meminfo)" -ge $((2 * room)) ]; then
	program=$(mktemp -p "$memory")
	trap 'rm -f "$program"' EXIT
	printf '#!/bin/sh\n' >"$program"
	chmod 700 "$program"
	if "$program" 2>/dev/null; then
		echo "$memory"
		exit
	fi
fi
echo "${GOTMPDIR:-${TMPDIR:-/tmp}}"
