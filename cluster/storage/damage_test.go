package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"cryptoserve/tools/dev/testenv"
)

// logFixture is a log directory and the expected contents of its entries.
type logFixture struct {
	cfg    Config
	first  uint64
	last   uint64
	values map[uint64][]byte // the stored bytes of each entry
	logs   map[uint64]raft.Log
	data   []byte // contents of raft.db
}

func writeLog(t *testing.T) logFixture {
	t.Helper()
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	write(t, s, 16)
	mustClose(t, s)
	w := logFixture{cfg: cfg, values: map[uint64][]byte{}, logs: map[uint64]raft.Log{}, data: readFile(t, cfg.Dir, databaseFile)}
	db, err := bbolt.Open(filepath.Join(cfg.Dir, databaseFile), 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	err = db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("logs")).ForEach(func(k, v []byte) error {
			w.last = binary.BigEndian.Uint64(k)
			w.values[w.last] = bytes.Clone(v)
			if w.first == 0 {
				w.first = w.last
			}
			return nil
		})
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	if err := w.openCopy(t, t.TempDir(), w.data); err != nil {
		t.Fatal(err)
	}
	if w.first != 1 || len(w.values) != 16 || len(w.logs) != 16 {
		t.Fatalf("%d entries from %d, of which %d opened", len(w.values), w.first, len(w.logs))
	}
	return w
}

// openCopy opens a copy of the directory in scratch with data as its raft.db, and returns the error from the checks
// that Open runs before Raft starts.
func (w logFixture) openCopy(t *testing.T, scratch string, data []byte) error {
	t.Helper()
	if err := errors.Join(os.WriteFile(filepath.Join(scratch, databaseFile), data, 0o600),
		os.WriteFile(filepath.Join(scratch, markFile), readFile(t, w.cfg.Dir, markFile), 0o600)); err != nil {
		t.Fatal(err)
	}
	cfg := w.cfg
	cfg.Dir = scratch
	s, err := Open(cfg)
	if err != nil {
		return err
	}
	defer mustClose(t, s)
	// No corruption was detected, so every entry must be intact.
	for i := w.first; i <= w.last; i++ {
		var l raft.Log
		if err := s.logs.GetLog(i, &l); err != nil {
			t.Fatalf("entry %d: %v", i, err)
		}
		if before, ok := w.logs[i]; !ok {
			w.logs[i] = l
		} else if l.Index != before.Index || l.Term != before.Term || l.Type != before.Type ||
			!bytes.Equal(l.Data, before.Data) || !l.AppendedAt.Equal(before.AppendedAt) {
			t.Fatalf("entry %d is %+v, not %+v", i, l, before)
		}
	}
	return nil
}

// TestInvariant02FlippedByteInEntry flips a bit in every byte of several entries, covering the type, index, term, time,
// ciphertext and MAC. Each flip must be detected, and the error must name the entry.
func TestInvariant02FlippedByteInEntry(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	w := writeLog(t)
	scratch := t.TempDir()
	for _, index := range []uint64{w.first, w.first + 3, w.last} {
		value := w.values[index]
		at := bytes.Index(w.data, value)
		if at < 0 {
			t.Fatalf("entry %d is not in the file as one piece", index)
		}
		flips := 0
		for i := range value {
			data := bytes.Clone(w.data)
			// Free pages may hold copies of the entry, so corrupt every occurrence.
			for at := 0; ; {
				next := bytes.Index(data[at:], value)
				if next < 0 {
					break
				}
				at += next
				data[at+i] ^= 0x01
				at += len(value)
				flips++
			}
			err := w.openCopy(t, scratch, data)
			// Corrupting the field name "Type" is harmless if the type is 0. openCopy verifies that the entry is
			// unchanged.
			if name := bytes.Index(value, []byte("Type")); err == nil && i >= name && i < name+4 && w.logs[index].Type == 0 {
				continue
			}
			if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), fmt.Sprintf("log entry %d is damaged", index)) ||
				!strings.Contains(err.Error(), "whole directory") {
				t.Fatalf("entry %d, byte %d (%q...): %v", index, i, value[max(0, i-8):i+1], err)
			}
		}
		if flips < len(value) {
			t.Fatalf("only %d flips", flips)
		}
	}
}

// TestInvariant02FlippedBitInPages flips bits in every structural part of the database: both meta pages, all page
// headers, and the tree elements and keys. Each flip must be detected or harmless; openCopy fails the test if an entry
// is lost. Neither bbolt nor Raft may panic, and a corrupt meta page must not roll back the last transaction.
func TestInvariant02FlippedBitInPages(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	w := writeLog(t)
	scratch := t.TempDir()
	pageSize := os.Getpagesize()
	detected, harmless := 0, 0
	flip := func(at int, bit int) error {
		data := bytes.Clone(w.data)
		data[at] ^= 1 << bit
		err := w.openCopy(t, scratch, data)
		switch {
		case err == nil:
			harmless++
		case errors.Is(err, ErrDamaged):
			detected++
		default:
			t.Fatalf("byte %d of page %d, bit %d: %v", at%pageSize, at/pageSize, bit, err)
		}
		return err
	}
	for id := range 2 {
		for at := range 16 + 64 {
			err := flip(id*pageSize+at, at%8)
			unused := at >= 10 && at < 16 // count and overflow of a meta page
			header := at == 8 || at == 9  // bbolt does not read the type of a meta page
			if err == nil && !unused && !header {
				t.Fatalf("byte %d of meta page %d", at, id)
			}
		}
	}
	used := usedPages(t, w.data)
	if len(used) < 2 {
		t.Fatalf("pages in use: %v", used)
	}
	for _, id := range used {
		elements := 16 * int(binary.NativeEndian.Uint16(w.data[id*pageSize+10:]))
		for at := range 16 + elements + 64 {
			for bit := range 8 {
				if at >= 16 && bit != at%8 && bit != (at+3)%8 {
					continue // flip every bit of the header, but only two bits of other bytes
				}
				// A longer last value only gains zero bytes from the page's free space, which the entry decoder ignores.
				lastLength := at >= 16+elements-4
				if err := flip(id*pageSize+at, bit); err == nil && at < 16+elements && !lastLength {
					t.Fatalf("byte %d of page %d, bit %d was not noticed", at, id, bit)
				}
			}
		}
	}
	t.Logf("%d flips detected, %d harmless", detected, harmless)
	if detected < 1000 {
		t.Fatalf("only %d flips detected", detected)
	}
	if err := w.openCopy(t, scratch, w.data); err != nil {
		t.Fatalf("the undamaged log: %v", err)
	}
}

func checkData(data []byte) (*pageCheck, error) {
	c := &pageCheck{file: bytes.NewReader(data), size: int64(len(data)), seen: map[uint64]bool{}}
	root, err := c.meta()
	if err == nil {
		err = c.buckets(root)
	}
	return c, err
}

func usedPages(t *testing.T, data []byte) []int {
	t.Helper()
	c, err := checkData(data)
	if err != nil {
		t.Fatal(err)
	}
	var used []int
	for id := range c.seen {
		used = append(used, int(id))
	}
	return used
}

func FuzzPages(f *testing.F) {
	cfg := testConfig(f, f.TempDir())
	s := mustOpen(f, cfg)
	write(f, s, 3)
	mustClose(f, s)
	data := readFile(f, cfg.Dir, databaseFile)
	f.Add(uint32(0), uint64(1))
	f.Add(uint32(4096*2+10), uint64(0xffff))
	f.Add(uint32(4096*3+20), uint64(1<<40))
	f.Fuzz(func(t *testing.T, at uint32, with uint64) {
		b := bytes.Clone(data)
		i := int(at) % (len(b) - 8)
		binary.NativeEndian.PutUint64(b[i:], binary.NativeEndian.Uint64(b[i:])^with)
		if _, err := checkData(b); err != nil && !errors.Is(err, ErrDamaged) {
			t.Fatalf("checkData: got %v, want nil or ErrDamaged", err)
		}
	})
}

// TestIndexBecameZero covers a first entry with index 0, which Raft would take for an empty log.
func TestIndexBecameZero(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	write(t, s, 3)
	var entry raft.Log
	if err := errors.Join(s.wal.clear(), s.bolt.GetLog(1, &entry), s.bolt.DeleteRange(1, 1)); err != nil {
		t.Fatal(err)
	}
	entry.Index = 0
	if err := s.bolt.StoreLog(&entry); err != nil {
		t.Fatal(err)
	}
	mustClose(t, s)
	if err := openFails(t, cfg); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "log entry 0") {
		t.Fatalf("Open: got %v, want ErrDamaged containing \"log entry 0\"", err)
	}
}

// TestLogRolledBack replaces the database with an older copy, as a file restore or a fallback to the previous meta page
// would.
func TestLogRolledBack(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	write(t, s, 2)
	older := readFile(t, cfg.Dir, databaseFile)
	write(t, s, 1)
	mustClose(t, s)
	if err := os.WriteFile(filepath.Join(cfg.Dir, databaseFile), older, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := openFails(t, cfg); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "the log ends at") {
		t.Fatalf("Open: got %v, want ErrDamaged containing \"the log ends at\"", err)
	}
}

func TestDirectoryWithoutAPart(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	write(t, s, 20)
	snapshot(t, s, 3)
	mustClose(t, s)
	mustClose(t, mustOpen(t, cfg))
	whole := cfg.Dir
	for name, c := range map[string]struct {
		damage func(dir string) error
		text   string
	}{
		"no raft.db":    {func(dir string) error { return os.Remove(filepath.Join(dir, databaseFile)) }, "raft.db is damaged: the file is missing"},
		"empty raft.db": {func(dir string) error { return os.Truncate(filepath.Join(dir, databaseFile), 0) }, "page 0 of raft.db"},
		"cut raft.db":   {func(dir string) error { return os.Truncate(filepath.Join(dir, databaseFile), 8192) }, "raft.db is damaged: the file is truncated"},
		"no mark":       {func(dir string) error { return os.Remove(filepath.Join(dir, markFile)) }, "high-water mark"},
		"cut mark":      {func(dir string) error { return os.Truncate(filepath.Join(dir, markFile), 20) }, "high-water mark"},
		"changed mark":  {func(dir string) error { return flipFile(filepath.Join(dir, markFile), 15) }, "high-water mark"},
		"no snapshots":  {func(dir string) error { return os.RemoveAll(filepath.Join(dir, snapshotsDir)) }, "no snapshot covers"},
		"no raft.db, no mark": {func(dir string) error {
			return errors.Join(os.Remove(filepath.Join(dir, databaseFile)), os.Remove(filepath.Join(dir, markFile)))
		}, "raft.db is damaged: the file is missing"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := cfg
			cfg.Dir = copyDir(t, whole)
			if err := c.damage(cfg.Dir); err != nil {
				t.Fatal(err)
			}
			if err := openFails(t, cfg); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), c.text) {
				t.Fatalf("Open: got %v, want ErrDamaged containing %q", err, c.text)
			}
		})
	}
}

func TestOpenAfterInterruptedCreation(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	mustClose(t, mustOpen(t, cfg))
	whole := cfg.Dir
	for name, cut := range map[string]func(dir string) error{
		"before the log appeared": func(dir string) error {
			path := filepath.Join(dir, databaseFile)
			return errors.Join(createMark(dir, markFile, cfg.Keys, 1), os.Truncate(path, 5000), os.Rename(path, path+newSuffix))
		},
		"before the mark": func(dir string) error {
			return errors.Join(os.Remove(filepath.Join(dir, databaseFile)),
				os.Rename(filepath.Join(dir, markFile), filepath.Join(dir, markFile+newSuffix)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := cfg
			cfg.Dir = copyDir(t, whole)
			if err := cut(cfg.Dir); err != nil {
				t.Fatal(err)
			}
			s := mustOpen(t, cfg)
			write(t, s, 3)
			mustClose(t, s)
		})
	}
}
