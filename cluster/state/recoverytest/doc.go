// Package recoverytest checks the rules of recovery against random sequences of commands, backups, forks and in-place
// restores. It runs in memory, and a seed determines the whole run.
//
// The oracle does not read the stamps that the restore relies on. It reduces each record to the permits that it gives
// (permits_test.go), and tracks which grants and revocations each state has causally seen (truth_test.go). It also
// compares a recovered fork with its original (original_test.go), and checks retention (retention_test.go).
package recoverytest
