// Package testenv lets a test declare its tier and its requirements, so that no script has to list test names.
//
//	make test               go test -short: every test that does not call Slow
//	make test-integration   every test
//	make test-deferred      only the tests that a run of make test skipped or shortened
//	make test-race          with the race detector: every test of a concurrent package that does not call Sequential
//	make verify             every test that calls Convention or Generator
//
// A test that needs a privilege or an optional program calls Slow and then Require, so that the short tier passes
// on any host.
package testenv

import (
	"flag"
	"os"
	"path"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// Slow marks a test as slow, so that `make test` skips it. `make test-integration` and `make test-race` still run it.
func Slow(tb testing.TB) {
	tb.Helper()
	if Short(tb) {
		tb.Skip("slow test: run it with 'make test-integration'")
	}
}

// Short reports whether the test should do less work, as in `make test`. Use it instead of testing.Short, so that CI
// knows that it must also run the test at full size.
func Short(tb testing.TB) bool {
	tb.Helper()
	if !testing.Short() {
		return false
	}
	if err := recordDeferred(tb.Name()); err != nil {
		tb.Fatalf("record the test in TEST_DEFERRED: %v", err)
	}
	return true
}

// Require skips the test if err is not nil. Pass it the result of probing for a privilege or a program. In CI, Require
// fails the test instead, so that missing coverage cannot go unnoticed.
func Require(tb testing.TB, err error) {
	tb.Helper()
	switch {
	case err == nil:
	case os.Getenv("CI") != "":
		tb.Fatalf("required in CI: %v", err)
	default:
		tb.Skip(err)
	}
}

// Sequential excludes a test from `make test-race`. Use it for a test that is too slow under the race detector and has
// no concurrency for the detector to observe. Never use it for a test that exercises concurrent calls or background
// work in instrumented code.
func Sequential(tb testing.TB) {
	tb.Helper()
	if os.Getenv("TEST_SKIP_SEQUENTIAL") != "" {
		tb.Skip("sequential test: it runs without the race detector")
	}
}

// Quick reports whether this is a quick run, as `.ci/run` is and `.ci/run full` is not. A test that repeats the same
// check for many seeds or cases then uses fewer of them.
func Quick() bool { return os.Getenv("TEST_QUICK") != "" }

// HeavyUnderRace excludes a test from `make test-race` in a quick run only. Use it for a test that takes long under the
// race detector, if cheaper tests run the same concurrent code.
func HeavyUnderRace(tb testing.TB) {
	tb.Helper()
	if Quick() {
		Sequential(tb)
	}
}

// Race reports whether the test binary was built with the race detector.
func Race() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// Optimized marks a test that holds only with the compiler flags of a release, such as a limit on allocations, which
// depend on inlining. With other flags, as in a default `make test`, it counts as a slow test.
func Optimized(tb testing.TB) {
	tb.Helper()
	if hasCompilerFlags() {
		Slow(tb)
	}
}

// hasCompilerFlags reports whether the test binary was built with -gcflags, which a release does not use.
func hasCompilerFlags() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool { return s.Key == "-gcflags" })
}

// SelectFlag defines a flag that runs only the given test. Make targets use the flag instead of a -run pattern, because
// a pattern would silently match nothing if the test were renamed. Call SelectFlag before the flags are parsed.
func SelectFlag(name string, test func(*testing.T)) {
	testName := strings.TrimPrefix(path.Ext(runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()), ".")
	flag.BoolFunc(name, "run only "+testName, func(string) error { return flag.Set("test.run", "^"+testName+"$") })
}

// DiskDir is like tb.TempDir, but returns a directory on disk, for tests that depend on fsync latency. The Makefile
// points TMPDIR at a memory file system and TEST_DISK_DIR at a disk.
func DiskDir(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp(os.Getenv("TEST_DISK_DIR"), "testenv")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			tb.Error(err)
		}
	})
	return dir
}
