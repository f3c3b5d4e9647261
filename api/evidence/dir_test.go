//go:build unix

package evidence

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// TestOnlyFilesAreRead checks that a FIFO in an untrusted export is rejected instead of blocking Verify forever.
func TestOnlyFilesAreRead(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 3})
	a.sign(t)
	for _, name := range []string{"readme", manifestName, partName("node-1", 9)} {
		dir := a.export(t, Export{})
		check(t, os.RemoveAll(filepath.Join(dir, name)))
		check(t, syscall.Mkfifo(filepath.Join(dir, name), 0o600))
		ended := make(chan error, 1)
		go func() {
			_, err := Verify(dir, Check{})
			ended <- err
		}()
		select {
		case err := <-ended:
			if err == nil {
				t.Errorf("%s: nothing is said of it", name)
			}
		case <-time.After(5 * time.Minute):
			t.Errorf("%s: it waits", name)
		}
	}
}
