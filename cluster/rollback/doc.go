// Package rollback protects the cluster from a node whose disk was rolled back to an older copy.
//
// Raft requires every node to retain its log, term and vote. A node whose directory, disk or virtual machine was rolled
// back can help elect a leader that lacks entries the node had acknowledged, which loses committed writes. The old copy
// is internally consistent, so only peers can detect the rollback. A starting node therefore stays out of Raft until it
// has compared its log with those of the other voters. cluster/DESIGN.md gives the correctness argument, and
// model_test.go checks it and demonstrates the data loss without the guard.
package rollback
