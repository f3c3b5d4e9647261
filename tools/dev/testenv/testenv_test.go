package testenv

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recorder records how a marker ends a test.
type recorder struct {
	testing.TB
	outcome string
}

func (r *recorder) Skip(args ...any) { r.outcome = "skip: " + fmt.Sprint(args...) }

func (r *recorder) Fatalf(format string, args ...any) {
	r.outcome = "fail: " + fmt.Sprintf(format, args...)
}

func TestRequire(t *testing.T) {
	missing := errors.New("CAP_SYS_ADMIN is missing")
	for _, tt := range []struct {
		name, ci string
		err      error
		want     string
	}{
		{"available", "", nil, ""},
		{"available in CI", "true", nil, ""},
		{"missing", "", missing, "skip: CAP_SYS_ADMIN is missing"},
		{"missing in CI", "true", missing, "fail: required in CI: CAP_SYS_ADMIN is missing"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("CI", tt.ci)
			r := &recorder{TB: t}
			if Require(r, tt.err); r.outcome != tt.want {
				t.Errorf("got %q, want %q", r.outcome, tt.want)
			}
		})
	}
}

func TestSlowSkipsOnlyInShortMode(t *testing.T) {
	r := &recorder{TB: t}
	if Slow(r); (r.outcome != "") != testing.Short() {
		t.Errorf("got %q with -short=%v", r.outcome, testing.Short())
	}
}

func TestOptimizedSkipsOnlyInAShortRunWithCompilerFlags(t *testing.T) {
	flags := os.Getenv("GOFLAGS")
	want := testing.Short() && strings.Contains(flags, "-gcflags")

	r := &recorder{TB: t}
	Optimized(r)
	if skipped := r.outcome != ""; skipped != want {
		t.Errorf("skipped is %v, want %v with -short=%v and GOFLAGS=%s", skipped, want, testing.Short(), flags)
	}
}

func TestSequentialSkipsOnlyOnRequest(t *testing.T) {
	for _, value := range []string{"", "1"} {
		t.Setenv("TEST_SKIP_SEQUENTIAL", value)
		r := &recorder{TB: t}
		if Sequential(r); (r.outcome != "") != (value != "") {
			t.Errorf("got %q with TEST_SKIP_SEQUENTIAL=%s", r.outcome, value)
		}
	}
}

func TestHeavyUnderRaceSkipsOnlyInAQuickRaceRun(t *testing.T) {
	for _, quick := range []string{"", "1"} {
		for _, race := range []string{"", "1"} {
			t.Setenv("TEST_QUICK", quick)
			t.Setenv("TEST_SKIP_SEQUENTIAL", race)
			r := &recorder{TB: t}
			if HeavyUnderRace(r); (r.outcome != "") != (quick != "" && race != "") {
				t.Errorf("got %q with TEST_QUICK=%s TEST_SKIP_SEQUENTIAL=%s", r.outcome, quick, race)
			}
		}
	}
}

func TestSelectFlag(t *testing.T) {
	original := flag.CommandLine
	defer func() { flag.CommandLine = original }()
	flag.CommandLine = flag.NewFlagSet("test", flag.ContinueOnError)
	run := flag.String("test.run", "", "")
	SelectFlag("require", TestRequire)
	if err := flag.CommandLine.Parse([]string{"-require"}); err != nil || *run != "^TestRequire$" {
		t.Errorf("-test.run is %q, %v", *run, err)
	}
}

func TestDiskDir(t *testing.T) {
	disk := t.TempDir()
	t.Setenv("TEST_DISK_DIR", disk)
	t.Run("create", func(t *testing.T) {
		if dir := DiskDir(t); filepath.Dir(dir) != disk {
			t.Errorf("%s is not in %s", dir, disk)
		}
	})
	if left, err := os.ReadDir(disk); err != nil || len(left) > 0 {
		t.Errorf("after the test: %v, %v", left, err)
	}
}

func TestHasPrograms(t *testing.T) {
	if err := HasPrograms("sh"); err != nil {
		t.Error(err)
	}
	t.Setenv("PATH", t.TempDir())
	err := HasPrograms("sh", "ip")
	if err == nil || !strings.Contains(err.Error(), `"sh"`) || !strings.Contains(err.Error(), `"ip"`) {
		t.Errorf("with an empty PATH: %v", err)
	}
}
