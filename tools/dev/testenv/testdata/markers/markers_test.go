// Package markers is the input of TestEachTestRunsOnceAtFullSize. Each test logs the work that it did.
package markers

import (
	"os"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

func TestSlow(t *testing.T) {
	t.Chdir(t.TempDir())
	testenv.Slow(t)
	t.Log("ran slow")
}

// Its name starts with that of a deferred test.
func TestSlowlyNamed(t *testing.T) { t.Log("ran fast") }

func TestParent(t *testing.T) {
	t.Run("slow child", func(t *testing.T) {
		testenv.Slow(t)
		t.Log("ran child")
	})
}

func TestSized(t *testing.T) {
	if os.Getenv("MARKERS_FAIL") != "" {
		t.Fail()
	}
	if testenv.Short(t) {
		t.Log("ran reduced")
		return
	}
	t.Log("ran full")
}
