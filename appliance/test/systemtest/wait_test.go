package systemtest

import (
	"testing"
	"time"
)

// waitFor polls until the condition holds and fails the test on timeout. Some conditions start processes, so it sleeps
// four times as long as each check takes, to leave CPU time for the node.
func waitFor(t testing.TB, what string, holds func() bool) {
	t.Helper()
	deadline := time.Now().Add(startTimeout)
	for {
		begun := time.Now()
		if holds() {
			return
		}
		if begun.After(deadline) {
			t.Fatalf("waited in vain for %s", what)
		}
		time.Sleep(min(max(20*time.Millisecond, 4*time.Since(begun)), 2*time.Second))
	}
}
