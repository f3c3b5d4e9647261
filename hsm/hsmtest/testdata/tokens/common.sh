# common.sh: the other scripts source this file.
# shellcheck shell=sh disable=SC2034 # those scripts use the variables
set -eu
umask 077

label=cryptoserve pin=1234 sopin=12345678
here=$(cd "$(dirname "$0")" && pwd)

die() { echo "$(basename "$0"): $*" >&2; exit 1; }

[ $# -ge 2 ] || die "usage: $(basename "$0") up|down DIR"
verb=$1 dir=$(realpath -m "$2")
case $dir in *[!a-zA-Z0-9/._-]*) die "the directory name may contain only letters, digits and . _ -" ;; esac
if [ "$verb" = up ]; then
	mkdir -p "$dir"
	[ -z "$(ls -A "$dir")" ] || die "$dir is not empty" # down deletes all of it
	touch "$dir/.token"
else
	[ -e "$dir/.token" ] || die "$dir was not created by this script"
fi

# packages PACKAGE... unpacks Debian packages into a folder and sets root and libs. Nothing is installed: no user, group or
# service comes with them. TOKENS_CACHE names a folder that keeps them from one run to the next. It wants the lists of apt
# (apt-get update).
packages() {
	root=${TOKENS_CACHE:-$dir/debian} missing=
	mkdir -p "$root/.have"
	for p; do [ -e "$root/.have/$p" ] || missing="$missing $p"; done
	if [ "$missing" ]; then
		mkdir -p "$root/.new"
		# shellcheck disable=SC2086 # a list of package names
		(cd "$root/.new" && apt-get -qq -o APT::Sandbox::User="$(id -un)" download $missing >&2) || die "failed to download packages:$missing"
		for p in "$root"/.new/*.deb; do dpkg-deb -x "$p" "$root"; done
		rm -r "$root/.new"
		for p in $missing; do touch "$root/.have/$p"; done
	fi
	libs=$(echo "$root"/usr/lib/*-linux-gnu*)
}

# port prints a free port from the range 27000 to 27999, whose successor is free, too.
port() {
	p=${TOKENS_PORT:-27320}
	while [ -n "$(ss -Htln "sport >= :$p and sport <= :$((p + 1))")" ]; do p=$((p + 2)); done
	[ "$p" -lt 27999 ] || die "no port is free"
	echo "$p"
}

# listens waits until a server has made its socket.
listens() {
	for _ in $(seq 300); do
		[ ! -S "$1" ] || return 0
		sleep 0.1
	done
	die "the server failed to start: $(cat "$dir/server.log")"
}

# stop ends the process whose number is in a file, if it still is the program of that name.
stop() {
	pid=$(cat "$1" 2>/dev/null) || return 0
	[ "$(cat "/proc/$pid/comm" 2>/dev/null)" = "$2" ] || return 0
	kill "$pid"
	while [ -e "/proc/$pid" ] && ! grep -q '^State:.Z' "/proc/$pid/status"; do sleep 0.05; done
}

# all sends a signal to a server that leads a group of its own, and to its children: it has one for each connection.
all() {
	pid=$(cat "$dir/pid") && [ "$(cat "/proc/$pid/comm" 2>/dev/null)" = "$2" ] && kill -s "$1" -- "-$pid"
}

remove() { rm -rf --one-file-system "$dir"; }

# tool runs pkcs11-tool (package opensc) and shows what it said only when it fails.
tool() { ${run:-} pkcs11-tool "$@" >"$dir/tool.log" 2>&1 || { cat "$dir/tool.log" >&2; die "failed to initialize the PKCS#11 token"; }; }
