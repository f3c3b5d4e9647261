#!/bin/bash
# Boots Debian root trees, each with its own systemd as PID 1, side by side on a
# machine whose PID 1 need not be systemd.  Run it as root.
#
#   boot.sh make ROOT [PACKAGE...]   build a Debian tree (SUITE=bookworm); kept if there.  Its apt has the
#                                    packages in LATER, which it can install without a network
#   boot.sh start ROOT NAME ADDRESS  boot node NAME from it and wait until it is up
#   boot.sh exec NAME CMD...         run a command in the node
#   boot.sh reboot NAME              reboot the node and wait until it is up
#   boot.sh stop NAME                shut it down; the next start finds its disk again
#   boot.sh kill NAME                end it without a shutdown
#   boot.sh clean                    stop all nodes, remove their disks and networks
#
# ROOT is never written to: each node has a layer of its own over it.  ADDRESS is
# IPv4, all in one /24.  Its .254 is outside: nsenter --net=$BOOT_STATE/switch CMD...
# $BOOT_STATE/share is /media/share in every node, as a file server's export would be.
set -euo pipefail
S=$(realpath -m "${BOOT_STATE:-/var/tmp/boot-systemd}") # not on an overlay file system

die() { echo "boot.sh: $*" >&2 && exit 1; }

do_make() { # ROOT PACKAGE...
  [[ ! -e $1/etc/os-release ]] || return 0
  rm -rf "$1.new"
  # Of the package systemd-container only systemd-nspawn, which runs from the tree.
  # shellcheck disable=SC2016
  mmdebstrap --variant=minbase --include="systemd,systemd-sysv,dbus$(printf ',%s' "${@:2}")" --skip=cleanup/apt \
    --customize-hook='chroot "$1" apt-get -q install --yes --download-only --no-install-recommends '"${LATER:-}" \
    --customize-hook='chroot "$1" sh -ec "cd /tmp; apt-get -q download systemd-container
      dpkg -x systemd-container_*.deb x; mv x/usr/bin/systemd-nspawn /usr/local/sbin
      rm -r x systemd-container_*.deb"' "${SUITE:-bookworm}" "$1.new"
  # Replace Debian's archive with the downloaded packages: apt then needs no network and starts much faster.
  (
    cd "$1.new"
    mkdir srv/debian && find var/cache/apt/archives -name '*.deb' -exec mv -t srv/debian {} +
    (cd srv/debian && apt-ftparchive packages . >Packages)
    echo 'deb [trusted=yes] file:/srv/debian ./' >etc/apt/sources.list
    chroot . apt-get -q update
  )
  mv "$1.new" "$1"
}

# FILE: a network namespace that lasts while FILE is mounted
new_net() { : >"$1" && unshare --net="$1" ip link set lo up; }

supervisor() { # NAME: the process that keeps the node, if it runs
  local pid
  # Do not match setsid or unshare: while they start the next program, the command line is empty.
  pid=$(cat "$S/nodes/$1/pid" 2>/dev/null) &&
    [[ $(tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline") == "$BASH "*" _run "*" $1 " ]] && echo "$pid"
}

leader() { # NAME: the node's PID 1 as seen from outside
  local pid
  pid=$(supervisor "$1") && pid=$(pgrep -P "$pid" ld-linux) && pgrep -P "$pid" -x systemd
}

do_exec() { # NAME CMD...
  local pid
  pid=$(leader "$1") || die "$1 is not running"
  nsenter -t "$pid" -a env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    HOME=/root LANG=C.UTF-8 TERM="${TERM:-dumb}" "${@:2}"
}

wait_up() { # NAME
  local state='' end=$((SECONDS + 120))
  until [[ $state == running || $state == degraded ]]; do
    supervisor "$1" >/dev/null || die "$1 went down: see $S/nodes/$1/console.log"
    ((SECONDS < end)) || die "$1 is not up after 120 s: ${state:-no systemd}"
    sleep 0.1
    state=$(do_exec "$1" systemctl is-system-running 2>/dev/null) || :
  done
}

do__run() { # ROOT NAME: the supervisor, in a mount namespace of its own
  local node=$S/nodes/$2 lib code=133 names path group
  lib=$(echo "$1"/usr/lib/*-linux-gnu)
  while IFS=: read -r _ names path; do # a group below ours in each cgroup hierarchy
    case $names in
      name=systemd) names=systemd ;;
      '') names=unified && [[ -d /sys/fs/cgroup/unified ]] || names=. ;;
      cpuset | freezer | *net*) continue ;;
    esac
    group=/sys/fs/cgroup/$names${path%/}/boot-$2-$(cksum <<<"$S" | cut -d' ' -f1) # names repeat across runs
    mkdir -p "$group" && echo "$group" >>"$node/groups" && echo $$ >"$group/cgroup.procs"
  done < <(cat /proc/$$/cgroup)
  mount -t overlay overlay -o "lowerdir=$1,upperdir=$node/upper,workdir=$node/work" "$node/root"
  mount -t tmpfs tmpfs /run # for the notes of systemd-nspawn
  while ((code == 133)); do # the node asks for a reboot
    code=0
    # MemoryMax= and its like need the hierarchies that systemd-nspawn leaves read-only.
    # shellcheck disable=SC2016
    SYSTEMD_NSPAWN_API_VFS_WRITABLE=network "$(echo "$lib"/ld-linux*)" \
      --library-path "$lib:$lib/systemd" "$1/usr/local/sbin/systemd-nspawn" --directory="$node/root" \
      --machine="$2" --register=no --keep-unit --link-journal=no --resolv-conf=off --timezone=off \
      --network-namespace-path="$node/net" --capability=CAP_NET_ADMIN --system-call-filter='bpf adjtimex' \
      --bind="$S/share:/media/share" --console=read-only --kill-signal=SIGRTMIN+3 /bin/sh -c \
      'for c in memory pids cpu cpuacct blkio devices; do mount -o remount,bind,rw /sys/fs/cgroup/$c
       done; exec /lib/systemd/systemd' || code=$?
  done
}

do_start() { # ROOT NAME ADDRESS
  local node=$S/nodes/$2 etc=$S/nodes/$2/upper/etc
  [[ $2 =~ ^[a-z][a-z0-9-]{0,14}$ ]] || die "a name is up to 15 of a-z, 0-9 and -"
  ! supervisor "$2" >/dev/null || die "$2 is running"
  do_stop "$2" # what is left of it if it went down by itself
  mkdir -p "$node"/{work,root} "$etc" "$S/share"
  [[ -e $etc/machine-id ]] || {
    echo "$2" >"$etc/hostname"
    printf '127.0.0.1 localhost\n%s %s\n' "$3" "$2" >"$etc/hosts"
    tr -d - </proc/sys/kernel/random/uuid >"$etc/machine-id"
  }
  (
    flock 9
    [[ -e $S/switch ]] || { new_net "$S/switch" && nsenter --net="$S/switch" sh -ec \
      "ip link add br0 type bridge; ip addr add ${3%.*}.254/24 dev br0; ip link set br0 up"; }
  ) 9>"$S/lock"
  new_net "$node/net"
  nsenter --net="$S/switch" ip link add "$2" master br0 up type veth peer name eth0 netns "$node/net"
  # A node keeps its MAC address over restarts, so that the ARP caches of the others stay valid.
  # shellcheck disable=SC2086
  nsenter --net="$node/net" sh -ec \
    "ip addr add $3/24 dev eth0; ip link set eth0 address 02:00$(printf ':%02x' ${3//./ }) up"
  setsid unshare --mount --propagation private "$BASH" "$0" _run "$(realpath "$1")" "$2" \
    </dev/null >>"$node/console.log" 2>&1 &
  echo $! >"$node/pid"
  while ! supervisor "$2" >/dev/null && kill -0 $!; do sleep 0.05; done # until it is that program
  wait_up "$2"
}

do_reboot() { # NAME
  local old
  old=$(leader "$1") || die "$1 is not running"
  do_exec "$1" systemctl reboot
  while [[ $(leader "$1") == "$old" ]]; do sleep 0.1; done
  wait_up "$1"
}

do_stop() { # NAME [now]
  local pid node=$S/nodes/$1 group end=$((SECONDS + 100))
  [[ $# == 1 ]] || ! pid=$(leader "$1") || kill -KILL "$pid"
  [[ $# == 2 ]] || ! pid=$(supervisor "$1") || pkill -TERM -P "$pid" || :
  while ((SECONDS < end)) && supervisor "$1" >/dev/null; do sleep 0.1; done
  while read -r group; do # whatever is left in the node's groups is the node's
    while [[ -d $group ]]; do
      find "$group" -name cgroup.procs -exec xargs -ra {} kill -KILL \; 2>/dev/null || :
      find "$group" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.1
    done
  done < <(cat "$node/groups" 2>/dev/null)
  umount "$node/net" 2>/dev/null || :
  rm -f "$node"/{groups,pid,net}
}

do_clean() {
  local node
  for node in "$S"/nodes/*/; do [[ ! -d $node ]] || do_stop "$(basename "$node")"; done
  [[ ! -e $S/switch ]] || umount "$S/switch"
  rm -rf "$S"/{nodes,share,switch,lock}; rmdir "$S" 2>/dev/null || :
}

case ${1:-} in
  make | start | exec | reboot | stop | clean | _run) "do_$1" "${@:2}" ;;
  kill) do_stop "$2" now ;;
  *) die "usage: see the first lines of $0" ;;
esac
