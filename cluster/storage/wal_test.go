package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"cryptoserve/tools/dev/testenv"
)

// crashImage is the directory of a crashed node and the entries that were durable.
type crashImage struct {
	cfg  Config
	log  []raft.Log
	tail []byte
	id   []byte
	at   []int64 // start offset of each WAL group, then the end of the last
	old  []byte  // previous contents of the WAL
	mark []byte  // the mark after a power failure, from the first group
}

// newCrashImage writes groups of entries over an older WAL and copies the directory while the store is open.
func newCrashImage(t *testing.T, groups ...int) crashImage {
	t.Helper()
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	defer mustClose(t, s)
	c := crashImage{}
	store := func(count, size int) {
		logs := make([]*raft.Log, count)
		for i := range logs {
			logs[i] = &raft.Log{Index: uint64(len(c.log) + 1), Term: 1, Data: bytes.Repeat([]byte{byte(len(c.log) + 1)}, size)}
			c.log = append(c.log, *logs[i])
		}
		if err := s.Logs().StoreLogs(logs); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		store(2, 3000)
	}
	if err := s.Logs().DeleteRange(6, 6); err != nil { // resets the WAL
		t.Fatal(err)
	}
	c.log, c.old = c.log[:5], readFile(t, cfg.Dir, walFile)
	for _, size := range groups {
		c.at = append(c.at, s.wal.offset)
		store(2, size)
		if c.mark == nil {
			c.mark = readFile(t, cfg.Dir, markFile)
		}
	}
	c.at, c.id = append(c.at, s.wal.offset), s.wal.id
	c.cfg = cfg
	c.cfg.Dir = copyDir(t, cfg.Dir)
	c.tail = readFile(t, cfg.Dir, walFile)
	return c
}

// configWith returns the configuration of a copy with its WAL replaced or removed. If powerCut is set, the mark is as a
// power failure would leave it.
func (c crashImage) configWith(t *testing.T, tail []byte, powerCut bool) Config {
	t.Helper()
	cfg := c.cfg
	cfg.Dir = copyDir(t, c.cfg.Dir)
	if powerCut {
		if err := os.WriteFile(filepath.Join(cfg.Dir, markFile), c.mark, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(cfg.Dir, walFile)
	if tail == nil {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	} else if err := os.WriteFile(path, tail, 0o600); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// TestPowerCutInAGroup simulates torn WAL writes in which each sector may or may not reach the disk. Earlier entries
// must survive, and the last group must be complete or absent.
func TestPowerCutInAGroup(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	const sector = 512
	whole := 0
	c := newCrashImage(t, 90, 9000, 70, 3000, 500)
	for last := 1; last+1 < len(c.at); last++ {
		for try := range 10 {
			tail := slices.Clone(c.tail)
			copy(tail[c.at[last+1]:], c.old[c.at[last+1]:])
			for at := c.at[last]; at < c.at[last+1]; at += sector {
				if r.IntN(4) == 0 && try > 0 {
					copy(tail[at:], c.old[at:at+sector])
				}
			}
			written := 5 + 2*(last+1)
			s := mustOpen(t, c.configWith(t, tail, true))
			if err := compareLog(s, c.log[:written]); err == nil {
				whole++
			} else if err := compareLog(s, c.log[:written-2]); err != nil || try == 0 {
				t.Errorf("group %d, try %d: %v", last, try, err)
			}
			mustClose(t, s)
		}
	}
	if whole == 0 || whole > 30 {
		t.Errorf("%d groups were whole", whole)
	}
}

// TestInvariant02FlippedByteInTail flips a bit in every byte of several WAL groups. Each flip must be reported or
// harmless. After a power failure, only the last group may be treated as an incomplete write.
func TestInvariant02FlippedByteInTail(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	c := newCrashImage(t, 30, 30, 30)
	lengthOf := func(group int) int { return 4 + int(binary.BigEndian.Uint32(c.tail[c.at[group]:])) + macBytes }
	for group := range 3 {
		for at := range int(c.at[group+1] - c.at[group]) {
			want := 2 * group // entries before it
			if at >= lengthOf(group) {
				want = 6 // the byte is outside any group
			}
			list, damaged, err := c.cfg.Keys.readGroups(c.id, flip(c.tail[:c.at[3]], int(c.at[group])+at))
			if err != nil || len(list) != want || damaged != (want < 4) {
				t.Errorf("group %d, byte %d: %d entries are read, damaged: %v, %v", group, at, len(list), damaged, err)
			}
		}
	}
	for _, powerCut := range []bool{false, true} {
		for group := range 3 {
			length := lengthOf(group)
			first := uint64(6 + 2*group)
			for at := range length + 8 {
				if at >= 8 && at < length-8 && at%7 != group { // all of both ends, and some of what is between
					continue
				}
				cfg := c.configWith(t, flip(c.tail, int(c.at[group])+at), powerCut)
				s, err := Open(cfg)
				switch {
				case err == nil:
					want := c.log
					if at < length && powerCut && group == 2 {
						want = c.log[:9]
					} else if at < length {
						t.Errorf("group %d, byte %d: it was not noticed", group, at)
					}
					if err := compareLog(s, want); err != nil {
						t.Errorf("group %d, byte %d: %v", group, at, err)
					}
					mustClose(t, s)
				case !errors.Is(err, ErrDamaged) || at >= length:
					t.Errorf("group %d, byte %d: %v", group, at, err)
				case group < 2 && !strings.Contains(err.Error(), fmt.Sprintf("log entry %d is damaged", first)),
					group == 2 && !strings.Contains(err.Error(), "log entry 11 is damaged"):
					t.Errorf("group %d, byte %d is named wrongly: %v", group, at, err)
				}
			}
		}
	}
}

// TestStaleWAL checks that moved, duplicated and stale groups are not accepted. A missing WAL must be detected, even
// after a power failure.
func TestStaleWAL(t *testing.T) {
	c, other := newCrashImage(t, 30, 30, 30), newCrashImage(t, 30, 30, 30)
	move := func(from, to int) []byte {
		tail := slices.Clone(c.tail)
		copy(tail[c.at[to]:], c.tail[c.at[from]:c.at[from+1]])
		return tail
	}
	exchanged := move(0, 1)
	copy(exchanged, c.tail[c.at[1]:c.at[2]])
	for name, tail := range map[string][]byte{
		"none":                   nil,
		"empty":                  {},
		"cut in the first group": c.tail[:100],
		"zeros":                  make([]byte, len(c.tail)),
		"of another directory":   other.tail,
		"exchanged groups":       exchanged,
		"the second group first": move(1, 0),
	} {
		for _, powerCut := range []bool{false, true} {
			if err := openFails(t, c.configWith(t, tail, powerCut)); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "log entry ") {
				t.Errorf("%s, after a power cut: %v: %v", name, powerCut, err)
			}
		}
	}
	s := mustOpen(t, c.configWith(t, move(0, 3), false))
	defer mustClose(t, s)
	if err := compareLog(s, c.log); err != nil {
		t.Errorf("with the first group once more behind the last one: %v", err)
	}
}

// TestFailedStartChangesNothing checks that a failed start leaves the files unchanged for the operator to copy.
func TestFailedStartChangesNothing(t *testing.T) {
	c := newCrashImage(t, 30, 30)
	cfg := c.configWith(t, flip(c.tail, 50), false)
	before := readFile(t, cfg.Dir, walFile)
	if err := openFails(t, cfg); !errors.Is(err, ErrDamaged) {
		t.Fatalf("Open: got %v, want ErrDamaged", err)
	}
	if !bytes.Equal(readFile(t, cfg.Dir, walFile), before) {
		t.Error("the tail was changed")
	}
	cfg = c.configWith(t, c.tail, false)
	cfg.Keys = testKeys(t, "another")
	if err := openFails(t, cfg); !errors.Is(err, ErrWrongKey) {
		t.Errorf("under another key: %v", err)
	}
	cfg.Keys = c.cfg.Keys
	s := mustOpen(t, cfg)
	defer mustClose(t, s)
	if err := compareLog(s, c.log); err != nil {
		t.Error(err)
	}
}

// fullLog simulates raft.db on a full disk.
type fullLog struct{ raft.LogStore }

func (fullLog) StoreLogs([]*raft.Log) error { return syscall.ENOSPC }

// TestWALOnAFullDisk checks that writes succeed until the WAL is full, that nothing is lost afterwards, and that writes
// resume once space is freed.
func TestWALOnAFullDisk(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	works := s.wal.store
	s.wal.store = fullLog{works}
	var log []raft.Log
	store := func() error {
		l := &raft.Log{Index: uint64(len(log) + 1), Term: 1, Data: make([]byte, 50_000)}
		err := s.Logs().StoreLog(l)
		if err == nil {
			log = append(log, *l)
		}
		return err
	}
	var err error
	for err == nil {
		err = store()
	}
	if !errors.Is(err, syscall.ENOSPC) || len(log) < 15 {
		t.Fatalf("after %d entries: %v", len(log), err)
	}
	if err := errors.Join(store(), compareLog(s, log)); !errors.Is(err, syscall.ENOSPC) || strings.Contains(err.Error(), "want") {
		t.Errorf("got %v, want ENOSPC and no log mismatch", err)
	}
	copied := cfg
	copied.Dir = copyDir(t, cfg.Dir)
	s.wal.store = works
	if err := errors.Join(store(), compareLog(s, log)); err != nil {
		t.Errorf("with room again: %v", err)
	}
	mustClose(t, s)

	s = mustOpen(t, copied)
	if err := compareLog(s, log[:len(log)-1]); err != nil {
		t.Errorf("after a crash on the full disk: %v", err)
	}
	if err := s.Logs().StoreLog(&log[len(log)-1]); err != nil {
		t.Error(err)
	}
	s.wal.store = fullLog{s.wal.store}
	mustClose(t, s)
	s = mustOpen(t, copied)
	defer mustClose(t, s)
	if err := compareLog(s, log); err != nil {
		t.Errorf("after a node was closed on the full disk: %v", err)
	}
}

// TestFailedSyncIsAnError checks that a write is not acknowledged unless the WAL, and for the first group the mark, is
// synced. It uses /dev/null, which accepts writes but cannot be synced.
func TestFailedSyncIsAnError(t *testing.T) {
	s := mustOpen(t, testConfig(t, t.TempDir()))
	defer mustClose(t, s)
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	for name, file := range map[string]**os.File{"the tail": &s.wal.file, "the mark": &s.mark.file} {
		works := *file
		*file = null
		if err := s.Logs().StoreLog(&raft.Log{Index: 1, Term: 1}); !errors.Is(err, syscall.EINVAL) {
			t.Errorf("%s was not synced: %v", name, err)
		}
		*file = works
		if err := compareLog(s, nil); err != nil {
			t.Errorf("%s was not synced: %v", name, err)
		}
	}
	write(t, s, 2)
}

// TestShredClearsWAL checks that no file contains an old command after Shred.
func TestShredClearsWAL(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	s := mustOpen(t, cfg)
	defer mustClose(t, s)
	old := bytes.Repeat([]byte("destroyed "), 20)
	if err := s.Logs().StoreLog(&raft.Log{Index: 1, Term: 1, Data: old}); err != nil {
		t.Fatal(err)
	}
	write(t, s, 9)
	holds := func() (in []string) {
		for _, name := range []string{databaseFile, walFile} {
			if bytes.Contains(readFile(t, cfg.Dir, name), old) {
				in = append(in, name)
			}
		}
		return in
	}
	snapshot(t, s, 1)
	if in := holds(); !slices.Contains(in, walFile) {
		t.Fatalf("before, it is in %v", in)
	}
	if err := s.Shred(t.Context()); err != nil {
		t.Fatal(err)
	}
	if in := holds(); in != nil {
		t.Errorf("it is in %v", in)
	}
	if tail := readFile(t, cfg.Dir, walFile); !bytes.Equal(tail, make([]byte, walBytes)) {
		t.Errorf("the tail of %d bytes does not hold zeros alone", len(tail))
	}
}

// TestOuterLayerOfWAL checks that WAL entries are encrypted under the newest master key and that EncryptedUnder takes
// them into account.
func TestOuterLayerOfWAL(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	withOuterKeys(t, cfg.Keys)
	s := mustOpen(t, cfg)
	defer mustClose(t, s)
	write(t, s, 4)
	if done, err := s.EncryptedUnder(2); err != nil || done {
		t.Errorf("an entry in the tail has no cover: %v", err)
	}
	if err := errors.Join(cfg.Keys.UseOuterKey(2), s.Logs().DeleteRange(3, 4)); err != nil {
		t.Fatal(err)
	}
	write(t, s, 2)
	if err := s.Logs().DeleteRange(1, 2); err != nil {
		t.Fatal(err)
	}
	if done, err := s.EncryptedUnder(2); err != nil || !done {
		t.Errorf("all entries in the tail have a cover: %v", err)
	}
	cfg.Dir, cfg.Keys = copyDir(t, cfg.Dir), testKeys(t, "cls")
	if err := openFails(t, cfg); !errors.Is(err, ErrNoOuterKey) || errors.Is(err, ErrDamaged) {
		t.Errorf("without the key: %v", err)
	}
}

// TestReadsDuringCheckpoint reads and compacts the log during writes. A stored entry must stay readable while it moves
// from the WAL to raft.db.
func TestReadsDuringCheckpoint(t *testing.T) {
	s := mustOpen(t, testConfig(t, t.TempDir()))
	defer mustClose(t, s)
	const count, kept = 500, 50
	var stored atomic.Uint64
	var all sync.WaitGroup
	for range 2 {
		all.Go(func() {
			for stored.Load() < count {
				least := stored.Load()
				if least == 0 {
					continue
				}
				last, err := s.Logs().LastIndex()
				var l raft.Log
				err = errors.Join(err, s.Logs().GetLog(last, &l))
				if errors.Is(err, raft.ErrLogNotFound) && stored.Load() >= last+kept {
					continue // this goroutine was descheduled for so long that the entry may have been deleted
				}
				if err != nil || last < least || l.Term != last {
					t.Errorf("after entry %d was stored, the last one is %d, of term %d: %v", least, last, l.Term, err)
					return
				}
			}
		})
	}
	all.Go(func() {
		for stored.Load() < count {
			last := stored.Load()
			first, err := s.Logs().FirstIndex()
			if err == nil && first > 0 && last > first+2*kept {
				err = s.Logs().DeleteRange(first, last-kept)
			}
			if err != nil || first == 0 && last > 0 {
				t.Errorf("the log begins at %d: %v", first, err)
				return
			}
		}
	})
	for i := uint64(1); i <= count; i++ {
		if err := s.Logs().StoreLog(&raft.Log{Index: i, Term: i, Data: make([]byte, 10_000)}); err != nil {
			t.Error(err)
		}
		stored.Store(i)
	}
	all.Wait()
}

func FuzzGroups(f *testing.F) {
	keys, id := testKeys(f, "cls"), make([]byte, walIDBytes)
	entry, err := appendEntry(nil, &raft.Log{Index: 5, Term: 2, Data: []byte("data"), Extensions: []byte("code")})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(entry)
	f.Add(keys.sealGroup(id, 0, entry))
	f.Fuzz(func(t *testing.T, b []byte) {
		// Parse the input as a WAL file. Only lengths are read before the MAC is verified.
		if list, damaged, err := keys.readGroups(id, b); err != nil && len(list) > 0 || damaged && err != nil {
			t.Errorf("readGroups: got %v, damaged %t, %v, want neither groups nor damage alongside an error",
				list, damaged, err)
		}
		// Parse the input as the authenticated contents of a group.
		list, err := readEntries(b)
		if err != nil {
			return
		}
		var again []byte
		for i := range list {
			if again, err = appendEntry(again, &list[i]); err != nil {
				return // a time zone that no entry has
			}
		}
		back, err := readEntries(again)
		if err != nil || len(back) != len(list) {
			t.Errorf("%d entries become %d: %v", len(list), len(back), err)
		}
	})
}
