// Package joiner is the joining node's side of a cluster join. It requests the join, waits for an operator's approval,
// imports the cluster's keys into the HSM and writes the node's identity. An interrupted join resumes from its journal.
package joiner
