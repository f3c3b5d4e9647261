// Package tree maintains the Merkle tree (RFC 6962 section 2.1) over a node's audit records, from which inclusion and
// consistency proofs are built.
//
// Each leaf is the 32-byte hash of a record's line, and leaves are indexed from the tree's first record. A proof
// therefore reveals nothing about other records.
//
// # Files
//
// Each tree has a subdirectory named after the 20-digit sequence number of its first record. Normally there is one
// tree, starting at record 1. If records are missing that the retention policy did not remove, a new tree starts after
// the gap. The subdirectory contains:
//
//	1, 2, ..  32-byte hashes of all complete subtrees of 256, 65536, .. leaves; zeros for records removed before the tree was built
//	head      the size and root hash up to which these files are complete, in the format of tlog.FormatTree
//
// File n is level n of the C2SP tiles; level 0 is computed from the log lines. All files can be rebuilt from the log,
// which happens automatically if they do not yield the root hash in head.
package tree
