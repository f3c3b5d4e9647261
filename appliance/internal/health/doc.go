// Package health turns the status of a node's parts into its state and its findings, each with a next step. It also
// records recent activity. It performs no I/O.
package health
