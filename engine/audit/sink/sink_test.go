package sink

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine/audit"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newLog opens an audit log.
func newLog(t testing.TB) *audit.Log {
	t.Helper()
	l, err := audit.Open(audit.Config{Dir: filepath.Join(t.TempDir(), "audit"), Node: "node-1", Durability: audit.Relaxed})
	check(t, err)
	t.Cleanup(func() { check(t, l.Close()) })
	return l
}

// appendRecords appends records of each kind that tests here need, and returns the last sequence number.
func appendRecords(t *testing.T, l *audit.Log, n int) uint64 {
	t.Helper()
	for range n {
		_, err := l.Append(&audit.Record{
			RequestID: "req_0011223344556677", Tenant: "tenant_1", Subject: "app_billing_1", Kind: "application", Source: "192.0.2.7", Action: "crypto.encrypt",
			Context: "user-pii", KeyID: "key_user-pii_0011223344556677", Algorithm: "AES-256-GCM", Format: 4, In: 100, Out: 160, Result: audit.Success,
		})
		check(t, err)
	}
	return l.Status().Sequence
}

// appendTexts appends records with texts that look like something else to some reader, and a record of the greatest length. It returns the lines
// of the log.
func appendTexts(t *testing.T, l *audit.Log) []string {
	t.Helper()
	for _, text := range []string{
		`{"v":1,"seq":1}`, "a\n<34>1 2026-01-01T00:00:00Z host app - - - forged", "12 <34>1 - - -", "\x1b[31mred\x1b[0m\x07", "]  \" \\ [meta sequenceId=\"1\"]",
		"caf\u00e9 \u65e5\u672c\u8a9e \U0001f511", "caf\xe9 \xff", "a\u202egnp.exe", "\x00\t\r\n", "=cmd|' /C calc'!A0", "%s%n$msg$ #012", "5 rsp 6 200 OK\n",
	} {
		_, err := l.Append(&audit.Record{Subject: text, Resource: text, Context: text, Action: "crypto.encrypt", Source: text, Result: audit.Denied, Code: "denied"})
		check(t, err)
	}
	long := &audit.Record{Action: "crypto.encrypt-batch", Result: audit.Success}
	for range audit.MaxItems {
		long.Items = append(long.Items, audit.Item{In: 1, Code: strings.Repeat("c", 64), Cause: strings.Repeat("c", 64), KeyID: strings.Repeat("k", 128)})
	}
	_, err := l.Append(long)
	check(t, err)
	return linesOf(t, l)
}

// linesOf returns all records of a log.
func linesOf(t *testing.T, l *audit.Log) []string {
	t.Helper()
	r := l.ReadFrom(1)
	defer func() { check(t, r.Close()) }()
	var lines []string
	for last := l.Status().Sequence; uint64(len(lines)) < last; {
		run, err := r.Next(t.Context(), 1<<20)
		check(t, err)
		for line := range strings.Lines(string(run.Text)) {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}

// config is a sink that keeps its cursor in a folder.
func config(l *audit.Log, dir string, to Target) Config {
	return Config{
		Name: "siem", Log: l, Node: "node-1", Target: to, Cursor: filepath.Join(dir, "siem"), Logger: slog.New(slog.DiscardHandler),
		Store: func(path string, data []byte) error { return os.WriteFile(path, data, 0o600) },
	}
}

// run runs a sink until stop is called.
func run(t testing.TB, c Config) (s *Sink, stop func()) {
	t.Helper()
	s = New(c)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return s, stop
}

// TestSinkOfAnEmptiedLogBegins: somebody moved the log away, as the manual says, and it has no record behind the gap yet.
func TestSinkOfAnEmptiedLogBegins(t *testing.T) {
	dir := t.TempDir()
	place := audit.Config{Dir: filepath.Join(dir, "audit"), Node: "node-1", Durability: audit.Relaxed, StatementCopy: filepath.Join(dir, "statement")}
	l, err := audit.Open(place)
	check(t, err)
	last := appendRecords(t, l, 20)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	keeper, err := audit.NewRetentionWorker(audit.RetentionConfig{Log: l, Key: key})
	check(t, err)
	ctx, stop := context.WithCancel(t.Context())
	var keeping sync.WaitGroup
	keeping.Go(func() { keeper.Run(ctx) })
	for _, err := os.Stat(place.StatementCopy); err != nil; _, err = os.Stat(place.StatementCopy) {
		time.Sleep(time.Millisecond)
	}
	stop()
	keeping.Wait()
	check(t, l.Close())
	check(t, os.RemoveAll(place.Dir))
	l, err = audit.Open(place)
	check(t, err)
	t.Cleanup(func() { check(t, l.Close()) })
	out := filepath.Join(dir, "out")
	c := config(l, dir, &File{Path: out})
	check(t, os.WriteFile(c.Cursor, cursor{cursorVersion, "siem", "node-1", audit.Mark{Sequence: last}}.text(), 0o600))
	s, _ := run(t, c)
	last = appendRecords(t, l, 1)
	for s.Needs(last) {
		time.Sleep(time.Millisecond)
	}
	if lost := s.Status().Lost; lost.Records > 0 {
		t.Errorf("%+v are said to be lost: nobody knows that there were any", lost)
	}
}
