package storage

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"cryptoserve/tools/dev/testenv"
)

// modelStore compares a store's log with an in-memory list after each step, and after simulated crashes before and
// after each raft.db transaction.
type modelStore struct {
	t   *testing.T
	cfg Config
	r   *rand.Rand
	s   *Store

	log     []raft.Log
	covered uint64 // last index covered by a snapshot
	term    uint64
	failed  []*raft.Log  // reported as not stored, but may reappear after a crash
	allowed [][]raft.Log // logs that a crash may leave, not counting failed
	crashes int
}

// crashPoints calls at before and after each transaction to simulate a crash.
type crashPoints struct {
	raft.LogStore
	raft.StableStore
	at func()
}

func (s *crashPoints) StoreLogs(logs []*raft.Log) error {
	s.at()
	defer s.at()
	return s.LogStore.StoreLogs(logs)
}

func (s *crashPoints) DeleteRange(lowest, highest uint64) error {
	s.at()
	defer s.at()
	return s.LogStore.DeleteRange(lowest, highest)
}

func (s *crashPoints) Set(key, value []byte) error {
	s.at()
	defer s.at()
	return s.StableStore.Set(key, value)
}

func (m *modelStore) open() {
	m.t.Helper()
	m.s = mustOpen(m.t, m.cfg)
	between := &crashPoints{m.s.wal.store, m.s.wal.stable.store, func() {
		if m.r.IntN(4) == 0 {
			m.crash()
		}
	}}
	m.s.wal.store, m.s.wal.stable.store = between, between
	m.assertLog(m.s, m.log)
}

// crash opens a copy of the directory as it is now, and returns it with its log.
func (m *modelStore) crash() (dir string, log []raft.Log) {
	m.t.Helper()
	m.crashes++
	allowed := slices.Clone(m.allowed)
	for _, log := range m.allowed {
		if len(m.failed) > 0 && len(log) > 0 && log[len(log)-1].Index+1 == m.failed[0].Index {
			allowed = append(allowed, appendLogs(log, m.failed))
		}
	}
	cfg := m.cfg
	cfg.Dir = copyDir(m.t, m.cfg.Dir)
	s := mustOpen(m.t, cfg)
	var differences []error
	for _, want := range allowed {
		err := compareLog(s, want)
		if err == nil {
			mustClose(m.t, s)
			return cfg.Dir, want
		}
		differences = append(differences, err)
	}
	m.t.Fatalf("after a crash the log is none of %d: %v", len(allowed), errors.Join(differences...))
	return "", nil
}

func (m *modelStore) assertLog(s *Store, want []raft.Log) {
	m.t.Helper()
	if err := compareLog(s, want); err != nil {
		m.t.Fatal(err)
	}
}

// compareLog compares a log with a list.
func compareLog(s *Store, want []raft.Log) error {
	first, firstErr := s.Logs().FirstIndex()
	last, lastErr := s.Logs().LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil {
		return err
	}
	if len(want) == 0 {
		if first != 0 || last != 0 {
			return fmt.Errorf("entries %d to %d, want none", first, last)
		}
		return nil
	}
	if first != want[0].Index || last != want[len(want)-1].Index {
		return fmt.Errorf("entries %d to %d, want %d to %d", first, last, want[0].Index, want[len(want)-1].Index)
	}
	for _, w := range want {
		var l raft.Log
		if err := s.Logs().GetLog(w.Index, &l); err != nil {
			return err
		}
		if l.Index != w.Index || l.Term != w.Term || l.Type != w.Type || !bytes.Equal(l.Data, w.Data) {
			return fmt.Errorf("entry %d of term %d with %d bytes, want term %d with %d", l.Index, l.Term, len(l.Data), w.Term, len(w.Data))
		}
	}
	return nil
}

func (m *modelStore) last() uint64 {
	if len(m.log) == 0 {
		return m.covered
	}
	return m.log[len(m.log)-1].Index
}

// next returns a random batch of entries to append.
func (m *modelStore) next() []*raft.Log {
	m.term++
	most := 300
	switch m.r.IntN(8) {
	case 0:
		most = 300 << 10
	case 1:
		most = walBytes * 5 / 4
	}
	var logs []*raft.Log
	for i := range 1 + m.r.IntN(4) {
		data := bytes.Repeat([]byte{byte(m.term)}, m.r.IntN(most))
		logs = append(logs, &raft.Log{Index: m.last() + 1 + uint64(i), Term: m.term, Type: raft.LogCommand, Data: data})
	}
	return logs
}

func appendLogs(log []raft.Log, logs []*raft.Log) []raft.Log {
	log = slices.Clone(log)
	for _, l := range logs {
		log = append(log, *l)
	}
	return log
}

// transition runs do, which must change the log to after. A crash meanwhile may leave the old log, the new log or one
// of between.
func (m *modelStore) transition(after []raft.Log, do func() error, between ...[]raft.Log) {
	m.t.Helper()
	m.allowed = append([][]raft.Log{m.log, after}, between...)
	if err := do(); err != nil {
		m.t.Fatal(err)
	}
	m.log, m.allowed, m.failed = after, [][]raft.Log{after}, nil
	m.assertLog(m.s, after)
}

// snapshotAt creates a snapshot at index.
func (m *modelStore) snapshotAt(index uint64) {
	m.t.Helper()
	if index <= m.covered {
		return
	}
	_, trans := raft.NewInmemTransport("a")
	sink, err := m.s.Snapshots().Create(SnapshotVersion, index, m.term, raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}}, 1, trans)
	if err != nil {
		m.t.Fatal(err)
	}
	if err := errors.Join(sink.(*Sink).WriteState(index, records(2)), sink.Close()); err != nil {
		m.t.Fatal(err)
	}
	m.covered = index
}

// step performs one random operation.
func (m *modelStore) step() {
	m.t.Helper()
	switch m.r.IntN(16) {
	case 0: // compact old entries
		if len(m.log) < 2 {
			return
		}
		m.snapshotAt(m.last())
		n := 1 + m.r.IntN(len(m.log)-1)
		failed := m.failed
		m.transition(m.log[n:], func() error { return m.s.Logs().DeleteRange(m.log[0].Index, m.log[n-1].Index) })
		m.failed = failed
	case 1, 2: // a new leader truncates the newest entries
		n := len(m.log) - 1 - m.r.IntN(5)
		if n < 0 || m.log[n].Index <= m.covered {
			return
		}
		m.transition(m.log[:n:n], func() error { return m.s.Logs().DeleteRange(m.log[n].Index, m.last()) })
	case 3: // install a snapshot that is far ahead
		m.snapshotAt(m.last() + 9)
		logs := m.next()
		for i := range logs {
			logs[i].Index = m.covered + 1 + uint64(i)
		}
		m.transition(appendLogs(nil, logs), func() error { return m.s.Logs().StoreLogs(logs) }, nil)
	case 4:
		m.transition(m.log, func() error { return m.s.Shred(m.t.Context()) })
	case 5:
		mustClose(m.t, m.s)
		m.failed = nil
		if _, err := os.Stat(filepath.Join(m.cfg.Dir, walFile)); !errors.Is(err, os.ErrNotExist) {
			m.t.Fatalf("a closed directory has a tail: %v", err)
		}
		m.open()
	case 6: // continue from a crash
		dir, log := m.crash()
		mustClose(m.t, m.s)
		m.cfg.Dir, m.log, m.allowed, m.failed = dir, log, [][]raft.Log{log}, nil
		m.open()
	case 7:
		m.fail()
	case 8: // overwrite a middle entry; raft.db allows this, but Raft never does it
		if len(m.log) == 0 {
			return
		}
		m.term++
		log := slices.Clone(m.log)
		l := &log[m.r.IntN(len(log))]
		l.Term = m.term
		m.transition(log, func() error { return m.s.Logs().StoreLog(l) })
	default:
		logs := m.next()
		m.transition(appendLogs(m.log, logs), func() error { return m.s.Logs().StoreLogs(logs) })
	}
	if m.r.IntN(3) == 0 {
		m.crash()
	}
}

// fail stores entries that reach the disk although the write reports an error. They may reappear after a crash, but
// never after a later append or truncation.
func (m *modelStore) fail() {
	m.t.Helper()
	tail, logs := m.s.wal, m.next()
	works := tail.file
	defer func() { tail.file = works }()
	var err error
	if tail.file, err = os.Open(tail.path); err != nil { // read-only, so writes fail
		m.t.Fatal(err)
	}
	defer tail.file.Close()
	id, at := tail.id, tail.offset
	stored := appendLogs(m.log, logs)
	m.allowed = [][]raft.Log{m.log, stored}
	err = m.s.Logs().StoreLogs(logs)
	if err == nil { // too large for the WAL, so stored directly in raft.db
		m.log, m.allowed, m.failed = stored, [][]raft.Log{stored}, nil
		return
	}
	m.assertLog(m.s, m.log)
	m.allowed, m.failed = [][]raft.Log{m.log}, logs
	if !bytes.Equal(tail.id, id) {
		at = 0 // the WAL was reset first
	}
	var group []byte
	for _, l := range logs {
		c := *l
		c.AppendedAt = time.Unix(0, 0).UTC()
		code, codeErr := m.cfg.Keys.entryMAC(&c)
		c.Extensions = code
		group, err = appendEntry(group, &c)
		if err := errors.Join(codeErr, err); err != nil {
			m.t.Fatal(err)
		}
	}
	if _, err := works.WriteAt(m.cfg.Keys.sealGroup(tail.id, at, group), at); err != nil {
		m.t.Fatal(err)
	}
}

// TestWALMatchesModel performs random Raft log operations with simulated crashes throughout.
func TestWALMatchesModel(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	for seed := range uint64(5) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := &modelStore{t: t, cfg: testConfig(t, t.TempDir()), r: rand.New(rand.NewPCG(seed, 1)), allowed: [][]raft.Log{nil}}
			m.open()
			for range 50 {
				m.step()
			}
			mustClose(t, m.s)
			if m.crashes < 20 {
				t.Errorf("only %d crashes", m.crashes)
			}
		})
	}
}
