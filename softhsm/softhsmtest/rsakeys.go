package softhsmtest

import (
	_ "embed" // for the source of the library
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

//go:embed testdata/pairs.c
var pairsSource string

// PreloadRSAKeys has the SoftHSM2 of every process that this one starts make pairs of RSA-4096 at once instead of in seconds: nodes make one when
// they join and for each new master key. The pairs are real, but known, and so only for tests that are not about the making of pairs. Call it
// before the first process starts, with a folder that stays until the last one has ended. It needs a C compiler, as cgo does.
func PreloadRSAKeys(folder string) error {
	library := filepath.Join(folder, "pairs.so")
	// -z lazy: programs without libcrypto load the library, too.
	c := exec.Command("gcc", "-xc", "-O1", "-shared", "-fPIC", "-Wl,-z,lazy", "-o", library, "-", "-ldl") // #nosec G204 -- the folder is the test's
	c.Stdin = strings.NewReader(pairsSource)
	if said, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("compile the library that makes pairs: %w\n%s", err, said)
	}
	return errors.Join(os.Chmod(library, 0o755), os.Setenv("LD_PRELOAD", library)) // #nosec G302 -- daemons of other users load it
}
