// Package notary makes a node's audit log externally verifiable. Once per second, if the log has grown, it signs a
// checkpoint of the log's Merkle tree, collects cosignatures from the other nodes and from external witnesses, and
// records the checkpoint in the cluster. It also acts as a witness for the other nodes. A log that was truncated,
// modified, forked or rolled back receives no more cosignatures, and both its own node and the others report the
// problem.
//
// Checkpoints, tiles (c2sp.org/tlog-tiles) and proofs use the C2SP formats.
package notary
