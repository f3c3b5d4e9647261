// Package programs builds the two programs for tests, the way they are released, and finds ports for them.
package programs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

// The programs by their packages.
const (
	Daemon      = "cryptoserve/appliance/cmd/cryptoserved"
	CommandLine = "cryptoserve/tools/cryptoserve"
)

// built has the path of each program that this process has built, by its package and flags.
var built sync.Map

// Build puts a program into a folder and returns its path. Flags are those of go build.
func Build(folder, program string, flags ...string) (string, error) {
	path, key := filepath.Join(folder, filepath.Base(program)), fmt.Sprint(program, flags)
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
	run.Env = append(os.Environ(), "GOFIPS140=v1.0.0")
	if out, err := run.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", program, err, out)
	}
	built.Store(key, path)
	return path, nil
}
