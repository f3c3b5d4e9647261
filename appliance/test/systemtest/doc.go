// Package systemtest runs the daemon as a separate process, with SoftHSM2, a Raft log and an audit log, and tests it
// over TLS. It injects real faults: signals, moved directories, corrupted bytes and full file systems.
package systemtest
