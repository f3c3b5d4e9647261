// Package clustertest provides an in-memory network for tests that can drop, delay, duplicate and reorder messages.
package clustertest
