//go:build lifecycle

package lifecycletest

import (
	"bytes"
	"os"
	"testing"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/engine/sys/seam"
)

// buildDaemon builds cryptoserved with package seam enabled, and with an adjustable clock.
func buildDaemon(dir string) (string, error) {
	return programs.Build(dir, programs.Daemon, "-tags", "testseam", "-ldflags", "-checklinkname=0 "+programs.ShortTiming)
}

func TestOnlyTheTestDaemonHasTheSeam(t *testing.T) {
	for want, build := range map[bool]func(string) (string, error){
		true:  buildDaemon,
		false: func(dir string) (string, error) { return programs.Build(dir, programs.Daemon) },
	} {
		path, err := build(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		binary, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, trace := range []string{seam.RoundMarker, seam.RestoreMarker, "LIFECYCLE_CLOCK"} {
			if got := bytes.Contains(binary, []byte(trace)); got != want {
				t.Errorf("the daemon contains %q: %t, want %t", trace, got, want)
			}
		}
	}
}
