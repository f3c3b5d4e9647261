// Package clustertest runs clusters of real processes, injects faults and checks their invariants: no acknowledged
// write is lost, no permission is honored after its revocation has returned, and administrative writes and secret
// reads are linearizable.
//
// # Parts
//
// A Network gives each node a network namespace on a bridge. The test stays outside, so partitions between nodes do not
// affect clients. A Process supervises one program and can kill, stop, pause and resume it. A Disk intercepts a
// process's fsync calls to slow, hang or fail them, and a SmallDisk can be filled. A History records each client call
// with its time span and outcome. CheckFence, CheckVersions and CheckLost check a history quickly; FenceModel,
// VersionModel and GrantModel check it independently with porcupine, in pieces (see checkInPieces). A check that does
// not finish fails the run. Run combines these for any Cluster, drawing clients and faults from one seed:
//
//	r, err := clustertest.Run(ctx, cluster, clustertest.Options{Seed: 1, Duration: time.Minute, Log: t.Logf})
//	fmt.Println(r)
//	if err = errors.Join(err, r.Err()); err != nil { ... }
//
// A seed reproduces the faults, their durations and their targets, but not elections or timing.
//
// The build tag availability adds the long runs with an installed node's timings: TestChaos (`make test-chaos`) and
// BenchmarkAvailability (`make bench-cluster`). Their nodes keep their files on Volumes, which can be frozen and need
// loop devices. CHAOS_LOGS names a directory in which to keep the nodes' logs.
//
// # Requirements
//
// The tests need Linux, root with CAP_SYS_ADMIN and CAP_NET_ADMIN, ip and iptables (`make netdeps`). Without them they
// skip, or fail in CI. Tests of real daemons are testenv.Sequential, because the race detector would see only their
// clients. Namespaces are anonymous and processes die with the test (PR_SET_PDEATHSIG); the next run unmounts any small
// disk that a killed test left behind.
//
// Disk uses seccomp user notification, because Go bypasses LD_PRELOAD, strace stops at every system call, and cgroup
// I/O limits do not apply to tmpfs. Clock jumps are not injected, because a time namespace can be shifted only before
// its first process starts.
package clustertest
