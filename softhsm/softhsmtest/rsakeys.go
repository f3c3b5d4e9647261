package softhsmtest

import (
	_ "embed" // for the source of the library
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

//go:embed testdata/pairs.c
var pairsSource string

// PreloadRSAKeys makes SoftHSM2 in child processes generate RSA-3072 and RSA-4096 key pairs instantly instead of in
// seconds. Nodes generate one for each join, key import, recovery and new master key. The key pairs are valid but
// publicly known, so use this only in tests that do not test key generation. Call it before starting any child process,
// with a directory that outlives them all. It requires a C compiler.
func PreloadRSAKeys(folder string) error {
	library := filepath.Join(folder, "pairs.so")
	// -z lazy lets processes without libcrypto load the library.
	c := exec.Command("gcc", "-xc", "-O1", "-shared", "-fPIC", "-Wl,-z,lazy", "-o", library, "-", "-ldl") // #nosec G204 -- the directory belongs to the test
	c.Stdin = strings.NewReader(pairsSource)
	if said, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("failed to compile the RSA key preload library: %w\n%s", err, said)
	}
	return errors.Join(os.Chmod(library, 0o755), os.Setenv("LD_PRELOAD", library)) // #nosec G302 -- daemons of other users load it
}

// RunWithRSAKeys is like m.Run, but calls PreloadRSAKeys first.
func RunWithRSAKeys(m *testing.M) int {
	dir, err := os.MkdirTemp("", "rsakeys")
	if err == nil {
		defer func() { _ = os.RemoveAll(dir) }() // a leftover directory does not affect the result
		err = PreloadRSAKeys(dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}
