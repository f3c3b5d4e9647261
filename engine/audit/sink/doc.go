// Package sink forwards a node's audit records to external log collectors.
//
// # Delivery
//
// The audit log itself is the queue. A Sink reads it in order, and its only persistent state is the cursor, a small
// file that identifies the last delivered record. Delivery is at least once: after a failure, a restart or the loss of
// the cursor, some records are sent again. Collectors can detect duplicates by NODE/SEQUENCE, which permanently
// identifies a record.
//
// A Sink never blocks the log. While a collector is unavailable, the retention worker keeps the undelivered records
// (see Sink.Needs). Records that have to be removed anyway are counted and reported (see Status).
//
// # Targets
//
// A record counts as delivered under these conditions:
//
//	RELP    the collector acknowledged it, https://github.com/rsyslog/librelp/blob/master/doc/relp.md
//	HTTPS   the collector returned a 2xx status and the response expected for the Body format
//	File    the file was synced
//	Syslog  the connection stayed open for another 30 s, since the protocol has no acknowledgments
//	        (RFC 5425, RFC 6587); after a disconnect, all later records are sent again
//
// # Cursor
//
// The cursor is one line of JSON and is replaced atomically:
//
//	{"v":1,"sink":NAME,"node":NODE,"taken":{"sequence":SEQUENCE,"hash":HASH}}
//
// HASH is the record's hash. If the log has a different record with that sequence number, the log was rolled back and
// is sent again from the beginning.
package sink
