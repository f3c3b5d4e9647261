// Package archive copies a node's audit log to append-only storage, verifies such copies without a node, and reads
// the copies of removed nodes for searches and exports.
//
// # Layout
//
//	CLUSTER.NODE.START/MILLION/FIRST.zst
//
// START is the first sequence number of the signed log, which is 1 unless the node restarted its log after a gap. Each
// file is a part: consecutive records from sequence number FIRST (20 digits). MILLION is FIRST without its last six
// digits. A part is one Zstandard frame (RFC 8878) that holds this line, followed by the original record lines:
//
//	{"v":1,"proof":TEXT,"policy":TEXT}
//
// proof is the inclusion proof of the part's last record, with its checkpoint (c2sp.org/tlog-proof). The hash chain
// extends it to the earlier records. policy is the cluster's trust policy when the part was written.
//
// Parts are independent of segments, so records need not wait for a segment to fill. A part is complete or absent, and
// the archive itself shows where to resume.
package archive
