// Package drills executes the manual's runbooks on a three-node cluster. Each drill runs the commands in the steps of a
// page, adapted to nodes without the package, and verifies that all earlier ciphertexts still decrypt.
// `make test-drills` prints the downtime, the losses and the operator's view for each.
package drills
