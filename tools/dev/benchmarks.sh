#!/usr/bin/env bash
# Runs the Go benchmarks that start real daemons: tools/dev/benchmarks.sh node|cluster|hsm|availability [FAULTS]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

# bench PACKAGE PATTERN ITERATIONS TIMEOUT
bench() { tools/dev/gotest.sh -run '^$' -bench "$2" -benchtime "$3x" -timeout "$4" "./appliance/test/$1"; }

# bench_mldsa downloads NSS from Debian unstable, because SoftHSM2 lacks ML-DSA.
bench_mldsa() {
	export TOKENS_CACHE=${TOKENS_CACHE:-$PWD/.cache/tokens}
	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	settings=$(sh hsm/hsmtest/testdata/tokens/nss-current.sh up "$work")
	eval "$settings"
	PKCS11_PIN=1234 tools/dev/gotest.sh -tags realtoken -run '^$' -bench RealSign -benchtime 10x ./hsm/hsmtest
}

case ${1:-} in
node)
	bench ../../engine/crypto/kem Encapsulate 5000 10m
	bench systemtest 'Scale|Imported|Pages|Site' 5 1h
	;;
cluster)
	bench clustertest 'Revoke|FollowerCost' 1 10m
	bench clustertest Failover 10 10m
	bench clustertest FrozenNode 5 10m
	bench clustertest Standby 4 10m
	;;
availability)
	tools/dev/gotest.sh -v -tags availability -run '^$' -bench "Availability/(${2:-.})" -benchtime 1x -timeout 1h \
		./appliance/test/clustertest
	;;
hsm)
	tools/dev/gotest.sh -count=1 -v -run '^TestCallCounts$' ./hsm/hsmtest
	bench systemtest SlowHSM 3 20m
	bench ../../hsm/hsmtest 'ResidentSign|StoreSign' 10 10m
	bench_mldsa
	;;
*)
	echo "usage: tools/dev/benchmarks.sh node|cluster|hsm|availability [FAULTS]" >&2
	exit 2
	;;
esac
