// Package datadir manages a node's data directory: its lock, the node identity, and the small state files that must be
// readable before the replicated state is open.
package datadir
