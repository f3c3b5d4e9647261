package systemtest

import (
	"testing"
	"time"
)

// waitFor looks again and again until the condition holds, and fails the test when it never does. Some looks start programs: it rests four
// times as long as one takes, so that the node gets the processor.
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
