package devnode

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

func TestManifestDirectoryIsLimitedInTotal(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	log := slog.New(slog.DiscardHandler)
	add := func(name string, size int) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for _, name := range []string{"a.yaml", "b.yaml", "c.yaml", "d.yaml"} {
		add(name, 16<<20)
	}
	if _, err := readManifest(t.Context(), dir, log); err != nil {
		t.Fatalf("a directory of 64 MiB was rejected: %v", err)
	}

	add("e.yaml", 1)
	_, err := readManifest(t.Context(), dir, log)
	if err == nil || !strings.Contains(err.Error(), "exceed 64 MiB") {
		t.Errorf("got %v for a directory above 64 MiB, want an error that names the limit", err)
	}
}
