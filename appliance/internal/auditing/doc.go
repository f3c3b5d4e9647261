// Package auditing runs the background work on a node's audit log: signing and cosigning checkpoints, watching that all
// members keep signing, retention, and delivery to sinks.
package auditing
