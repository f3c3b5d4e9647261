package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/sys/atomicfile"
)

// retainedSnapshots is the number of snapshots kept on disk: the latest, and one more for inspection.
const retainedSnapshots = 2

// SnapshotVersion is the snapshot metadata version of Raft protocol version 3.
const SnapshotVersion raft.SnapshotVersion = 1

// snapshotStore wraps raft.FileSnapshotStore to report damage instead of hiding it. FileSnapshotStore skips snapshots
// with an unreadable meta.json, and Raft falls back to an older snapshot if the latest fails to load. Both silently
// lose acknowledged writes. This store exposes only the latest snapshot and returns an error if it is damaged.
type snapshotStore struct {
	files        *raft.FileSnapshotStore
	dir          string
	keys         *Keys
	beforeCreate func(index, term uint64) error // called before each snapshot; may be nil
	review       func() SnapshotReview          // may be nil

	mu  sync.Mutex
	err error // last error from Open, which Raft discards
}

// SnapshotReview decides whether a snapshot from the leader may replace this node's state.
type SnapshotReview interface {
	// Scan receives each frame's records and returns their number.
	Scan(encoded []byte) (uint64, error)
	// Approve is called once the whole snapshot is verified. An error discards the snapshot before it takes effect.
	Approve(meta *raft.SnapshotMeta) error
}

// Sink is a raft.SnapshotSink that includes the snapshot's Raft metadata in the authenticated header.
//
// A snapshot from the leader is verified as it streams in. Only the latest snapshot is ever loaded, so accepting an
// unreadable one would prevent the node from restarting.
type Sink struct {
	raft.SnapshotSink
	Meta  raft.SnapshotMeta
	keys  *Keys
	outer *outerWriter // nil without an outer encryption layer
	local bool         // written by this node, not received
	ended bool
	check *streamVerifier

	review func() SnapshotReview // may be nil
}

// WriteState writes this node's state to the snapshot. applied is the index of the last log entry that the state
// includes.
func (s *Sink) WriteState(applied uint64, records Records) error {
	s.local = true
	return s.keys.WriteSnapshot(s, &s.Meta, applied, records)
}

// Write writes part of the snapshot, verifying it if it comes from the leader.
func (s *Sink) Write(b []byte) (int, error) {
	if s.fromLeader() {
		if err := s.check.write(b); err != nil {
			return 0, unusableSnapshot(err)
		}
	}
	if s.outer != nil {
		return s.outer.Write(b)
	}
	return s.SnapshotSink.Write(b)
}

// fromLeader reports whether the snapshot is being received from the leader, and starts its verification if so.
func (s *Sink) fromLeader() bool {
	if s.local || s.ended {
		return false
	}
	if s.check == nil {
		s.check = newStreamVerifier(s.keys, &s.Meta, s.review)
	}
	return true
}

func unusableSnapshot(err error) error {
	return fmt.Errorf("rejected the snapshot from the leader: %w", err)
}

// Close commits the snapshot. A snapshot from the leader that fails verification is discarded.
func (s *Sink) Close() error {
	if s.fromLeader() {
		s.ended = true
		err := s.check.finish()
		if err == nil && s.check.review != nil {
			err = s.check.review.Approve(&s.Meta)
		}
		if err != nil {
			return errors.Join(unusableSnapshot(err), s.SnapshotSink.Cancel())
		}
	}
	if s.outer != nil {
		if err := s.outer.finish(); err != nil {
			return errors.Join(err, s.SnapshotSink.Cancel())
		}
		s.outer = nil // Raft may close it twice
	}
	return s.SnapshotSink.Close()
}

// Cancel discards the snapshot.
func (s *Sink) Cancel() error {
	if s.check != nil && !s.ended {
		s.ended = true
		_ = s.check.finish() // the snapshot is discarded anyway
	}
	return s.SnapshotSink.Cancel()
}

// streamVerifier verifies a snapshot while it is being written.
type streamVerifier struct {
	pipe   *io.PipeWriter
	result chan error
	review SnapshotReview // may be nil
}

func newStreamVerifier(keys *Keys, meta *raft.SnapshotMeta, review func() SnapshotReview) *streamVerifier {
	r, w := io.Pipe()
	c := &streamVerifier{pipe: w, result: make(chan error, 1)}

	var scan func([]byte) (uint64, error)
	if review != nil {
		c.review = review()
		scan = c.review.Scan
	}

	go func() {
		f, err := keys.openVerified(r, meta)
		if err == nil {
			err = readRecords(f, scan)
		}
		r.CloseWithError(err) // also fails pending writes
		c.result <- err
	}()
	return c
}

func (c *streamVerifier) write(b []byte) error {
	_, err := c.pipe.Write(b)
	return err
}

// finish ends the stream and returns the result of the verification.
func (c *streamVerifier) finish() error {
	_ = c.pipe.Close() // returns no error
	return <-c.result
}

// openVerified opens a snapshot and verifies that its header matches meta.
func (k *Keys) openVerified(r io.Reader, meta *raft.SnapshotMeta) (*seal.FrameReader, error) {
	f, header, err := k.openSnapshot(r)
	if err == nil && header != k.header(header.Applied, meta) {
		err = errors.New("the snapshot's metadata does not match its authenticated header")
	}
	return f, err
}

// Create begins a new snapshot.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport,
) (raft.SnapshotSink, error) {
	if s.beforeCreate != nil {
		if err := s.beforeCreate(index, term); err != nil {
			return nil, err
		}
	}
	file, err := s.files.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	sink, err := newSyncingSink(file, s.dir)
	if err != nil {
		return nil, errors.Join(err, file.Cancel())
	}
	outer, err := s.keys.newOuterWriter(sink)
	if err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return &Sink{SnapshotSink: sink, keys: s.keys, outer: outer, review: s.review, Meta: raft.SnapshotMeta{
		Index: index, Term: term, Configuration: configuration, ConfigurationIndex: configurationIndex,
	}}, nil
}

// List returns the latest snapshot, if any. It fails if any snapshot directory has invalid metadata.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !e.IsDir() || strings.HasSuffix(e.Name(), unfinishedSuffix) {
			continue // an unfinished snapshot; the log still has its entries
		}
		if err := s.checkMeta(e.Name()); err != nil {
			return nil, err
		}
	}
	metas, err := s.files.List()
	if err != nil || len(metas) == 0 {
		return nil, err
	}
	return metas[:1], nil
}

// hasOld reports whether there are snapshots besides the newest one.
func (s *snapshotStore) hasOld() bool {
	metas, err := s.files.List()
	return err == nil && len(metas) > 1
}

// dropOld removes all snapshots but the latest. Readers with an open file are unaffected.
func (s *snapshotStore) dropOld() error {
	metas, err := s.files.List()
	if err != nil || len(metas) < 2 {
		return err
	}
	for _, m := range metas[1:] {
		if err := s.drop(m.ID); err != nil {
			return err
		}
	}
	return nil
}

// drop removes a snapshot. A crash leaves it either intact or marked as unfinished.
func (s *snapshotStore) drop(id string) error {
	path := filepath.Join(s.dir, id)
	if err := os.Rename(path, path+unfinishedSuffix); err != nil {
		return err
	}
	return errors.Join(atomicfile.SyncDir(s.dir), os.RemoveAll(path+unfinishedSuffix))
}

// unfinishedSuffix marks a snapshot directory that Raft has not finished writing.
const unfinishedSuffix = ".tmp"

// dropUnfinished removes partial snapshots left by a crash. It must be called before Raft starts.
func (s *snapshotStore) dropUnfinished() error {
	left, err := filepath.Glob(filepath.Join(s.dir, "*"+unfinishedSuffix))
	// Also remove directories that contain only frameIndexFile, the cached index of imported keys. Such a directory is
	// left behind if the index is written while the snapshot is being removed.
	indexes, wrong := filepath.Glob(filepath.Join(s.dir, "*", frameIndexFile))
	err = errors.Join(err, wrong)
	for _, path := range indexes {
		dirPath := filepath.Dir(path)
		if files, err := os.ReadDir(dirPath); err == nil && len(files) == 1 {
			left = append(left, dirPath)
		}
	}
	for _, path := range left {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return err
}

// checkMeta verifies that a snapshot's meta.json parses strictly and matches its directory name, which consists of
// term, index and time. Snapshots are ordered by these values alone.
func (s *snapshotStore) checkMeta(name string) error {
	b, err := os.ReadFile(filepath.Join(s.dir, name, "meta.json"))
	if err != nil {
		return damagedSnapshot(name, err.Error())
	}
	var m struct {
		raft.SnapshotMeta
		CRC []byte
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&m); err != nil {
		return damagedSnapshot(name, "its meta.json cannot be read: "+err.Error())
	}
	state, err := os.Stat(filepath.Join(s.dir, name, stateFile))
	if err != nil {
		return damagedSnapshot(name, err.Error())
	}
	place := strconv.FormatUint(m.Term, 10) + "-" + strconv.FormatUint(m.Index, 10) + "-"
	if m.ID != name || !strings.HasPrefix(name, place) || m.Version != SnapshotVersion || m.Size != state.Size() {
		return damagedSnapshot(name, "its meta.json does not match the snapshot's name or size")
	}
	return nil
}

// Open opens a snapshot after verifying its header against its meta.json.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.open(id)
	if err != nil {
		if !errors.Is(err, ErrNoOuterKey) {
			err = damagedSnapshot(id, err.Error())
		}
		s.mu.Lock()
		s.err = err
		s.mu.Unlock()
	}
	return meta, r, err
}

func (s *snapshotStore) open(id string) (*raft.SnapshotMeta, *SnapshotFile, error) {
	metas, err := s.files.List()
	if err != nil {
		return nil, nil, err
	}
	at := slices.IndexFunc(metas, func(m *raft.SnapshotMeta) bool { return m.ID == id })
	if at < 0 {
		return nil, nil, errors.New("the snapshot's meta.json cannot be read")
	}
	file, err := s.file(id)
	if err != nil {
		return nil, nil, err
	}
	f, err := newSnapshotFile(file, s.keys, metas[at])
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return metas[at], f, nil
}

// file opens a snapshot's state file directly. Raft's Open would first read the whole file to verify a checksum, which
// is redundant because the file uses authenticated encryption.
func (s *snapshotStore) file(id string) (*os.File, error) {
	return os.Open(filepath.Join(s.dir, id, stateFile)) // #nosec G304 -- in the node's data directory
}

func (s *snapshotStore) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func damagedSnapshot(name, how string) error { return Damaged("snapshot "+name, how) }
