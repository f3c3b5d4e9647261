package userfile_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/engine/sys/userfile"
)

func TestWhatIsNoFileIsNamed(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, []byte("12345"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name  string
		limit int
		want  string
	}{
		{dir, 5, "is a directory"}, {filepath.Join(dir, "none"), 5, "no such file"}, {file, 4, "limit of 4 bytes"}, {file, 5, ""},
		{"/dev/zero", 100_000, "limit of 100000 bytes"},
	} {
		data, err := userfile.Read(t.Context(), c.name, c.limit)
		if c.want == "" && (err != nil || string(data) != "12345") || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s with a limit of %d: got %q, %v, want %q", c.name, c.limit, data, err, c.want)
		}
	}
}

func TestPipeIsReadLikeAFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(name, []byte("from a pipe"), 0o600) }()
	if data, err := userfile.Read(t.Context(), name, 100); err != nil || string(data) != "from a pipe" {
		t.Errorf("got %q, %v, want %q", data, err, "from a pipe")
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}
