#!/usr/bin/env bash
# Runs a node from an arm64 root file system under QEMU, and checks it across a restart: arm64.sh ROOT
#
# Run it in new user, mount, network and PID namespaces. The server executes itself, so QEMU must be registered with
# binfmt_misc. Since Linux 6.7, that registration is private to the user namespace and ends with it.
set -euo pipefail
root=$1
trap 'echo "failed: $BASH_COMMAND"; cat "$root/log"' ERR
set -o errtrace

mkdir -p "$root"/{binfmt,dev,proc,tmp}
mount -t binfmt_misc binfmt_misc "$root/binfmt"
cat /usr/lib/binfmt.d/qemu-aarch64.conf >"$root/binfmt/register"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
ip link set lo up

guest=(env -i PATH=/usr/sbin:/usr/bin HOME=/tmp chroot "$root")
cli() { "${guest[@]}" cryptoserve "$@" --server https://127.0.0.1:8443 --ca /node/ca.pem --token-file /node/app.json; }

start() {
	: >"$root/log"
	"${guest[@]}" cryptoserved dev --dir /node >>"$root/log" 2>&1 &
	node=$!
	until grep -q ^ready "$root/log"; do
		kill -0 "$node"
		sleep 0.1
	done
	# Only a process that has re-executed itself has this variable.
	grep -qz ^CRYPTOSERVE_FIPS140_OFF= "$root/proc/$node/environ"
}

stop() {
	kill "$node"
	wait "$node"
}

start
ciphertext=$(echo hello | cli encrypt --context user-pii)
stop
start
[ "$(cli decrypt --context user-pii <<<"$ciphertext")" = hello ]
stop

"${guest[@]}" cryptoserve-kms --version
sed /^ca:/d "$root/usr/share/cryptoserve-pkcs11/pkcs11.example.yaml" >"$root/etc/cryptoserve/pkcs11.yaml"
"${guest[@]}" p11-kit list-modules | grep 'token: signing'
