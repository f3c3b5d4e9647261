// Package state is the replicated state machine: tables of records in memory, and the rules by which commands change them.
//
//	db := state.New()
//	txn := db.Txn(true)
//	outcome := state.Apply(txn, index, command) // for each entry of the log, in order
//	txn.Commit()
//	view := state.NewView(db, index) // reads, never changes
//
// All nodes apply the same entries, so everything here is a function of its arguments: no clock, no chance, no map order, no file,
// no network. Whoever proposes a command puts times and random values into it. Two nodes at one index have equal digests. (Imported keys are
// read from frames that lie in a file, but what they say does not depend on where they lie.)
//
// A program must give the result that every released one gives for the same entry and state. A rule that is new waits until the
// cluster is finalised at the version that brought it, see since3.
//
//   - tables.go has the tables, how their records are found, and how they stand in snapshots
//   - apply.go leads from each command to its rule in rules.go; the rules are in the files named after the records that they change
//   - rules.go tells how each command is applied, and what it does to the rights of others, on which caches and leases depend
//   - legacykeys.go has the keys of imported deployments, of which most lie on a shelf: diskkeys.go finds them there, loader.go reads snapshots
//     and leaves them in their file, offload.go takes them out of memory, and spill.go does the same for backups
//   - view.go, tenantview.go and tenantlists.go read
//   - backup.go writes and reads a state, consistency.go looks for what does not fit together in one, and restore.go merges one with
//     the present state, of which restoremerge.go keeps the safeguards
//
// Package cluster owns the log, the snapshots and the members, and drives this one.
package state
