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
// Package cluster owns the log, snapshots and membership, and drives this package.
//
// # What is frozen
//
// During a rolling upgrade, two releases apply the same entries. For a cluster at a released protocol version, every
// command must therefore keep its result: the outcome, including the rejection text, and the stored bytes. Code that
// contributes to a result is frozen. It can be restructured, but new behavior belongs to the open version, the one that
// no release has yet, behind a check from versions.go. The section "Versions" of cluster/DESIGN.md says how to declare
// each kind of change. A file's name shows whether it is frozen:
//
//	apply.go, versions.go   dispatch and version checks      frozen
//	kinds*.go               declarations of record kinds     frozen
//	rules.go, rule_*.go     commands and restore steps       frozen
//	tables*.go              storage, indexes and counts      frozen
//	snapshot_*.go           snapshots and backups            the formats are frozen
//	view*.go                reads                            frozen, because rules use them; new ones can be added
//	plan_*.go               the restore and upgrade planners free to change
//
// Whatever a rule calls in another package, such as a validator in package entity, is frozen too. Tests replay the
// commands that each release has recorded, and fail if a result differs.
//
// The planner runs on one node, and reaches the others only through commands or a new cluster's snapshot. No other file
// may use it. Its steps must be valid at the cluster's protocol version, and the IDs of its marks are stored data.
//
// # Reading order
//
//  1. apply.go takes a command to its rule, and rules.go lists the rules with their effects on permissions.
//  2. rule_auditholds.go is a short example of rules. tables.go has the functions with which they read and write.
//  3. kinds.go defines the declaration of a record kind, and kinds_tenants.go has examples.
//  4. view.go and view_tenant.go serve the engine's reads.
//  5. rule_history.go stamps writes, and rule_fork.go starts a new history after a recovery.
//  6. plan_restore.go introduces the planner, and rule_restoresteps.go applies its steps. Read "Recovery" in
//     cluster/DESIGN.md first.
//  7. snapshot_items.go encodes records. tables_legacykeys.go manages imported keys, most of which stay on disk.
//
// # Terms
//
//   - A rule is the function that applies one type of command.
//   - A legacy key is a key version that was imported from upstream CryptoServe.
//   - A history is an unbroken sequence of writes. A stamp identifies a write by its history's ID and a count. A state
//     has seen a write if it includes the write's effects.
//   - A fork is a recovery that continues from a state whose later writes may be lost. It starts a new history.
//   - A renewal continues a history under a new ID after a cold start. The origin is the ID before all renewals.
//   - A side is one of the two states that a restore compares: "here" is the cluster, and "there" is the backup.
//     "then" is the backup's version of a record.
//   - A record that only one side has is lost if the other never saw it, and otherwise deleted. Key material counts as
//     deleted only if there is also a trace, such as a tombstone or an erased version number.
//   - A mark is a record in tableDeleted. Most are tombstones, which prove a deletion; the planner's own marks record
//     what a restore has done. tableTombstones is unrelated, and hides deleted legacy keys that are still on disk.
//   - A member of a user or application is one of its passkeys, client keys or passwords. Elsewhere, it is a node.
//   - A step is a list of a restore's writes that the state machine applies together or not at all.
//   - A restore takes a record whole if it adopts the backup's version instead of merging the two.
//   - A containment revokes all credentials of a user or application, including the lost ones.
//   - A deleted transit key or removed secret is set aside, under a reserved name, when a new one takes its name.
//   - A restore puts a lost secret or policy beside the current one, under a derived name, if its own is taken.
//   - If the two sides have different keys under one name, one key holds the name, and the other is its namesake, which
//     still decrypts and verifies.
//   - An exchange is a step that gives a key or secret the name of another.
//   - A tenure is a period in which a secret had a path. It assigns the path's audit records to that secret.
package state
