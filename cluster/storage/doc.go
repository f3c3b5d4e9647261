// Package storage persists the Raft log, term, vote and snapshots. Commands and snapshots are encrypted, and everything
// is authenticated, under keys derived from the storage key. Open verifies the stored data and reports corruption
// instead of silently losing it.
//
// Open returns a Store, whose Logs, Stable and Snapshots are passed to Raft. Keys encrypts commands and reads and
// writes snapshots. The package treats records as opaque bytes. cluster/DESIGN.md describes the files, their protection
// and its limits.
package storage
