// Package programs builds the daemon and the CLI for tests, and reserves ports for them.
package programs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"cryptoserve/tools/testenv"
)

// The programs by their packages.
const (
	Daemon = "cryptoserve/appliance/cmd/cryptoserved"
	CLI    = "cryptoserve/tools/cryptoserve"
)

// built has the path of each program that this process has built, by its package and flags.
var built sync.Map

// Build builds a program into dir and returns its path. Flags are those of go build. A TestMain must call flag.Parse
// first.
func Build(dir, program string, flags ...string) (string, error) {
	path, key := filepath.Join(dir, filepath.Base(program)), fmt.Sprint(program, flags)
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	// Asking Go whether anything has changed takes a second. A file that is gone is built anew.
	if before, ok := built.Load(key); ok && os.Link(before.(string), path) == nil {
		return path, nil
	}
	// Unlike go build, go run keeps what it has linked, which takes longer than all else here: the next test gets a copy.
	// With -trimpath it also shares what `make build` has compiled.
	run := exec.Command("go", append(append([]string{"run", "-trimpath", "-exec", "cp"}, flags...), program, path)...) // #nosec G204 -- of tests
	// A release links the frozen FIPS module, which recompiles nearly every package. The short and race tiers have no
	// test that depends on it, so they reuse the packages of the test binaries instead.
	if !testing.Short() && !testenv.SkipsSequential() {
		run.Env = append(os.Environ(), "GOFIPS140=v1.0.0")
	}
	if out, err := run.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", program, err, out)
	}
	built.Store(key, path)
	return path, nil
}
