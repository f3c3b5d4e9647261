package sink

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/audit"
)

const goldenCursor = `{"v":1,"sink":"siem","node":"node-1","taken":{"sequence":42,"hash":"36ed3a1011a77a3de371b1ca15118d4f1f29662ea91a015c2c21d7378a0790a0"}}` + "\n"

func TestCursor(t *testing.T) {
	c, err := parseCursor([]byte(goldenCursor))
	if err != nil || c.Taken.Sequence != 42 || c.Taken.Hash[0] != 0x36 || string(c.text()) != goldenCursor {
		t.Fatalf("read %+v, %v", c, err)
	}
	for _, text := range []string{
		"", "\x00\x00", goldenCursor[:50], goldenCursor + goldenCursor, strings.Replace(goldenCursor, `"v":1`, `"v":2`, 1), strings.Replace(goldenCursor, "taken", "token", 1),
	} {
		if c, err := parseCursor([]byte(text)); err == nil {
			t.Errorf("%q gives %+v", text, c)
		}
	}
}

func FuzzCursor(f *testing.F) {
	f.Add([]byte(goldenCursor))
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := parseCursor(b); err == nil && !bytes.Equal(c.text(), b) {
			t.Errorf("%q is stored as %q", b, c.text())
		}
	})
}

// fileSink returns the config of a file sink and a function that runs the sink to the last record and returns the
// file's contents.
func fileSink(t *testing.T, l *audit.Log) (Config, func() string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "audit.ndjson")
	c := config(l, t.TempDir(), &File{path})
	return c, func() string {
		t.Helper()
		s, stop := run(t, c)
		for s.Needs(l.Status().Sequence) {
			time.Sleep(time.Millisecond)
		}
		stop()
		text, err := os.ReadFile(path)
		check(t, err)
		return string(text)
	}
}

// TestRestartResumes checks that a restarted sink resumes after the last acknowledged record, or starts over if that is
// unknown.
func TestRestartResumes(t *testing.T) {
	l := newLog(t)
	c, deliver := fileSink(t, l)
	want := func() string { return strings.Join(linesOf(t, l), "\n") + "\n" }
	for range 3 {
		appendRecords(t, l, 10)
		if got := deliver(); got != want() {
			t.Fatalf("the file has %d bytes, the log %d", len(got), len(want()))
		}
	}
	for name, spoil := range map[string]func() error{
		"lost":    func() error { return os.Remove(c.Cursor) },
		"damaged": func() error { return os.WriteFile(c.Cursor, []byte(goldenCursor[:70]), 0o600) },
		"of another one": func() error {
			return os.WriteFile(c.Cursor, []byte(strings.Replace(goldenCursor, "siem", "soc", 1)), 0o600)
		},
		"ahead of it": func() error { return os.WriteFile(c.Cursor, []byte(goldenCursor), 0o600) },
		"of another log": func() error {
			return os.WriteFile(c.Cursor, []byte(strings.Replace(goldenCursor, `"sequence":42`, `"sequence":7`, 1)), 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			check(t, spoil())
			check(t, os.Truncate(c.Target.(*File).Path, 0))
			if got := deliver(); got != want() {
				t.Fatalf("the file has %d bytes, the log %d", len(got), len(want()))
			}
		})
	}
}

// Records removed before they were sent are counted, and the sink resumes after them.
func TestRemovedRecordsAreReported(t *testing.T) {
	dir := t.TempDir()
	l, err := audit.Open(audit.Config{Dir: dir, Node: "node-1", SegmentBytes: 1 << 20})
	check(t, err)
	defer func() { check(t, l.Close()) }()
	c, deliver := fileSink(t, l)
	var body bytes.Buffer
	c.Logger = slog.New(slog.NewTextHandler(&body, nil))
	appendRecords(t, l, 1)
	deliver()
	for range 4 {
		appendTexts(t, l)
	}
	segments, err := filepath.Glob(dir + "/audit-*.log")
	check(t, err)
	if len(segments) < 2 {
		t.Fatalf("the log has only %v", segments)
	}
	check(t, os.Remove(segments[0]))
	s, _ := run(t, c)
	for s.Needs(l.Status().Sequence) {
		time.Sleep(time.Millisecond)
	}
	if lost := s.Status().Lost; lost.First != 2 || lost.Last < lost.First || lost.Records != lost.Last-1 {
		t.Errorf("lost %+v", lost)
	}
}
