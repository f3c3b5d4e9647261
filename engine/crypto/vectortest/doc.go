// Package vectortest loads third-party test vectors and counts, for each algorithm and source, how many cases passed
// and why any were skipped.
//
// Tests that use it have Vectors in their name. `make test-vectors` runs them and prints the totals.
package vectortest
