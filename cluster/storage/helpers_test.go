package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"cryptoserve/engine/sensitive"
)

func testKeys(t testing.TB, cluster string) *Keys {
	t.Helper()
	k, err := NewKeys(sensitive.New(bytes.Repeat([]byte{7}, 32)), cluster)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func testConfig(t testing.TB, dir string) Config {
	return Config{Dir: dir, Keys: testKeys(t, "cls"), Log: hclog.NewNullLogger()}
}

func mustOpen(t testing.TB, cfg Config) *Store {
	t.Helper()
	s, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func mustClose(t testing.TB, s *Store) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// openFails returns the error of an Open that must fail.
func openFails(t testing.TB, cfg Config) error {
	t.Helper()
	s, err := Open(cfg)
	if err == nil {
		mustClose(t, s)
		t.Fatal("it opened")
	}
	return err
}

// write appends n entries of varying types and lengths.
func write(t testing.TB, s *Store, n int) {
	t.Helper()
	last, err := s.Logs().LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	for i := last + 1; i <= last+uint64(n); i++ {
		l := &raft.Log{Index: i, Term: 1 + i/8, AppendedAt: time.Unix(int64(i), 0)}
		switch i % 5 {
		case 1:
			l.Type, l.Data = raft.LogConfiguration, raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}})
		case 2:
			l.Type = raft.LogNoop
		default:
			if l.Data, err = s.logs.keys.SealCommand(bytes.Repeat([]byte{byte(i)}, 40*int(i))); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Logs().StoreLog(l); err != nil {
			t.Fatal(err)
		}
	}
}

// records returns n one-byte test records, each containing its own number.
func records(n int) Records {
	return func(yield func([]byte) error) error {
		for i := range n {
			if err := yield([]byte{byte(i)}); err != nil {
				return err
			}
		}
		return nil
	}
}

// countBytes counts the one-byte records produced by records.
func countBytes(b []byte) (uint64, error) { return uint64(len(b)), nil }

// snapshot writes a snapshot of n records at the last index and compacts the log down to one entry.
func snapshot(t testing.TB, s *Store, n int) (id string) {
	t.Helper()
	last, err := s.Logs().LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	_, trans := raft.NewInmemTransport("a")
	sink, err := s.Snapshots().Create(SnapshotVersion, last, 9, raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	first, err := s.Logs().FirstIndex()
	if err := errors.Join(err, sink.(*Sink).WriteState(last, records(n)), sink.Close(), s.Logs().DeleteRange(first, last-1)); err != nil {
		t.Fatal(err)
	}
	return sink.ID()
}

func copyDir(t testing.TB, from string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}

func readFile(t testing.TB, elements ...string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(elements...))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func flipFile(path string, at int) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, flip(b, at), 0o600)
}

func flip(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 1
	return b
}
