// Package auditing runs the background tasks of a node's audit log: signing and cosigning checkpoints, checking that
// all members keep signing, retention, and delivery to sinks.
package auditing
