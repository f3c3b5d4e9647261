package sink

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestFileSurvivesRotation has a file moved away, and one that ends in the middle of a line.
func TestFileSurvivesRotation(t *testing.T) {
	l := newLog(t)
	c, deliver := fileSink(t, l)
	path := c.Target.(*File).Path
	appendRecords(t, l, 3)
	first := deliver()
	check(t, os.Rename(path, path+".1"))
	appendRecords(t, l, 3)
	if got := deliver(); first+got != strings.Join(linesOf(t, l), "\n")+"\n" {
		t.Errorf("the files have\n%s%s", first, got)
	}
	check(t, os.WriteFile(path, []byte(`{"v":1,"se`), 0o600))
	appendRecords(t, l, 1)
	if got := deliver(); !strings.HasPrefix(got, `{"v":1,"se`+"\n"+`{"v":1,"seq":7,`) {
		t.Errorf("the file has\n%s", got)
	}
}

func TestOnlyFilesAreFiles(t *testing.T) {
	dir := t.TempDir()
	pipe := filepath.Join(dir, "pipe")
	check(t, syscall.Mkfifo(pipe, 0o600))
	for path, want := range map[string]string{pipe: "not a regular file", dir: "not a regular file", dir + "/none/file": "no such file"} {
		if _, err := (&File{path}).open(t.Context(), options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
}
