// Package testenv lets a test declare its tier and its requirements, so that no script has to list test names.
package testenv

import (
	"os"
	"testing"
)

// Slow moves a test from `make test` to `make test-integration`. The test still runs under the race detector.
func Slow(tb testing.TB) {
	tb.Helper()
	if testing.Short() {
		tb.Skip("slow test: run it with 'make test-integration'")
	}
}

// Require skips the test if err, the result of probing for a privilege or a program, is not nil. In CI it fails the
// test instead, so that missing coverage cannot go unnoticed.
func Require(tb testing.TB, err error) {
	tb.Helper()
	if err == nil {
		return
	}
	if os.Getenv("CI") != "" {
		tb.Fatalf("required in CI: %v", err)
	}
	tb.Skip(err)
}

// Sequential declares that a test has no concurrency of its own and is too expensive for the race detector.
// `make test-race` leaves it out. Never use it for a test that exercises concurrent calls or background work.
func Sequential(tb testing.TB) {
	tb.Helper()
	if os.Getenv("TEST_SKIP_SEQUENTIAL") != "" {
		tb.Skip("sequential test: it runs without the race detector")
	}
}
