// Package health derives a node's state and findings, each with a next step, from the status of its components. It also
// records recent activity. It performs no I/O.
package health
