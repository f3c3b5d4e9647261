// Package cluster replicates the appliance's state with Raft. No package outside this directory depends on Raft.
//
// A Node keeps a log of commands (see engine/record/command), encrypted before Raft sees them, and applies them to
// in-memory tables. Propose commits a command from any node and returns its outcome. View reads the latest state
// without locking. Epoch changes when cached authorization decisions become invalid. Lease returns how long the node
// may serve from its local state.
//
//	Propose -> seal -> (forward to the leader) -> raft -> storage -> WAL -> raft.db   durable, one fsync per batch
//	                                               |
//	                                               `-> fsm -> open -> apply -> View -> Epoch -> fence -> outcome
//
// Applying a command is a pure function of state and command. Everything on disk is encrypted or authenticated.
// Membership is recorded in the state, and the Raft configuration follows those records (see membership.go). DESIGN.md
// describes the on-disk layout, the failure model and the workarounds for library bugs.
//
// The subpackages are state (the state machine), storage (the on-disk stores), transport (the network), fence (leases)
// and rollback (protection against nodes restored from an older copy).
package cluster
