// Package witness implements the client and server sides of the c2sp.org/tlog-witness protocol. A witness cosigns a
// checkpoint only if it extends the last one that the witness cosigned for that log. A node therefore cannot truncate
// or rewrite its log, or present different logs to different parties, without detection.
//
// # Files
//
// A witness stores its state in a directory, with one file per log named <SHA-256 of the origin>.checkpoint. The file
// holds the latest cosigned checkpoint with the signatures of the log and the witness, as a signed note that other
// tools can verify. It is replaced atomically and is durable before the cosignature is returned. If the file has no
// valid signature, it is considered corrupt, and the log receives no cosignatures until an operator intervenes.
// Removing the file resets the witness's state for that log, which is also how to resume after an intentional rollback.
//
// Each evidence-TIME-NUMBER directory holds two inconsistent signed checkpoints: the one that the witness cosigned and
// the one that the log presented later. They are self-contained proof that the log's keys signed both.
package witness
