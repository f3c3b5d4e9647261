// Package state implements the replicated state machine: in-memory tables of records and the rules by which commands
// change them.
//
//	db := state.New()
//	txn := db.Txn(true)
//	outcome := state.Apply(txn, index, command) // for each log entry, in order
//	txn.Commit()
//	view := state.NewView(db, index) // read-only
//
// Apply is deterministic: it uses no clock, randomness, map order, file or network. The proposer puts timestamps and
// random values into the command, so nodes at the same index have equal digests. Imported keys may be read from a
// snapshot file, but their location does not affect the result.
//
// Every version must produce the same result as all released versions for the same entry and state, including the
// rejection text. A new rule takes effect only once the cluster is finalized at the protocol version that introduced
// it; see since4 and since5. Versions up to 5 are released, so every new command, stored field, rejection or changed
// result belongs to version 6. The section "Versions" of cluster/DESIGN.md says how to declare each.
//
//   - kinds_*.go declare each kind of record once: its table, owner, quota, consistency check, key material,
//     deadline and recovery. kinds.go and plan_kinds.go define the form of a declaration. Shared code iterates over the
//     declarations.
//   - tables.go reads and writes tables, tables_indexes.go builds index keys, and snapshot_items.go encodes records for snapshots.
//   - apply.go dispatches each command to its rule. Rules are in files named after the records they change.
//   - rules.go maps commands to rules and to their effects on permissions, which caches and leases depend on.
//   - tables_legacykeys.go manages imported keys, most of which are on disk. tables_diskkeys.go looks them up, snapshot_loader.go indexes
//     them while reading a snapshot, snapshot_offload.go evicts them from memory, and snapshot_spill.go does the same for backups.
//   - view.go, view_tenant.go and view_lists.go provide read access, and *lookups.go the lookups that avoid a scan.
//   - snapshot_backup.go writes and reads backups, and kinds_consistency.go checks them.
//   - rule_history.go stamps writes. plan_restore.go restores a backup in place and lists the files involved. rule_fork.go starts a new
//     history after a site restore, a promotion or a forced new cluster. See "Recovery" in cluster/DESIGN.md.
//
// Package cluster owns the log, snapshots and membership, and drives this package.
package state
