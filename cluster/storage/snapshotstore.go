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

// retainedSnapshots is how many snapshots stay on disk: the newest, and one that an operator can look at.
const retainedSnapshots = 2

// SnapshotVersion is what Raft calls the version of a snapshot's metadata under protocol version 3.
const SnapshotVersion raft.SnapshotVersion = 1

// snapshotStore is raft.FileSnapshotStore without its forgiving sides. That one leaves out a snapshot whose meta.json it
// cannot read, and Raft goes on with an older snapshot when the newest does not load; either way acknowledged state would
// be gone without a word. Here the newest snapshot is the only one, and a damaged one is an error that names it.
type snapshotStore struct {
	files        *raft.FileSnapshotStore
	dir          string
	keys         *Keys
	beforeCreate func() error // before each snapshot; may be nil

	mu  sync.Mutex
	err error // why a snapshot did not open: Raft drops the reason
}

// Sink is what a snapshot is written into. It knows Raft's metadata, which are sealed into the snapshot.
//
// What a leader sends goes through it too, and is read before it becomes a snapshot: the newest one is the only one, so that one
// which does not open would keep the node from starting again.
type Sink struct {
	raft.SnapshotSink
	Meta  raft.SnapshotMeta
	keys  *Keys
	outer *outerWriter // nil for none
	local bool         // this node writes it
	ended bool
	check *streamVerifier
}

// WriteState writes the state of this node after the entry applied.
func (s *Sink) WriteState(applied uint64, records Records) error {
	s.local = true
	return s.keys.WriteSnapshot(s, &s.Meta, applied, records)
}

// Write writes a part, and has it checked when a leader sent it.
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

// fromLeader reports whether a leader sends what is written, and begins the check of it.
func (s *Sink) fromLeader() bool {
	if s.local || s.ended {
		return false
	}
	if s.check == nil {
		s.check = newStreamVerifier(s.keys, &s.Meta)
	}
	return true
}

func unusableSnapshot(err error) error {
	return fmt.Errorf("the snapshot that the leader sent is not used: %w", err)
}

// Close makes what was written a snapshot, unless a leader sent it and it is not whole.
func (s *Sink) Close() error {
	if s.fromLeader() {
		s.ended = true
		if err := s.check.finish(); err != nil {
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

// Cancel drops what was written.
func (s *Sink) Cancel() error {
	if s.check != nil && !s.ended {
		s.ended = true
		_ = s.check.finish() // it is dropped in any case
	}
	return s.SnapshotSink.Cancel()
}

// streamVerifier reads a snapshot while it is being written.
type streamVerifier struct {
	pipe   *io.PipeWriter
	result chan error
}

func newStreamVerifier(keys *Keys, meta *raft.SnapshotMeta) *streamVerifier {
	r, w := io.Pipe()
	c := &streamVerifier{w, make(chan error, 1)}
	go func() {
		f, err := keys.openVerified(r, meta)
		if err == nil {
			err = readRecords(f, nil)
		}
		r.CloseWithError(err) // ends writes too
		c.result <- err
	}()
	return c
}

func (c *streamVerifier) write(b []byte) error {
	_, err := c.pipe.Write(b)
	return err
}

// finish tells that there is no more, and returns what is wrong with the stream.
func (c *streamVerifier) finish() error {
	_ = c.pipe.Close() // returns no error
	return <-c.result
}

// openVerified opens a snapshot whose sealed header must agree with these metadata.
func (k *Keys) openVerified(r io.Reader, meta *raft.SnapshotMeta) (*seal.FrameReader, error) {
	f, header, err := k.openSnapshot(r)
	if err == nil && header != k.header(header.Applied, meta) {
		err = errors.New("its metadata do not agree with its sealed header: it is of another place in the log")
	}
	return f, err
}

// Create begins a new snapshot.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport,
) (raft.SnapshotSink, error) {
	if s.beforeCreate != nil {
		if err := s.beforeCreate(); err != nil {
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
	return &Sink{SnapshotSink: sink, keys: s.keys, outer: outer, Meta: raft.SnapshotMeta{
		Index: index, Term: term, Configuration: configuration, ConfigurationIndex: configurationIndex,
	}}, nil
}

// List returns the newest snapshot, if there is one. A directory that is no readable snapshot is an error.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !e.IsDir() || strings.HasSuffix(e.Name(), unfinishedSuffix) {
			continue // a snapshot that was never finished: the log still has what it would have held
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

// dropOld removes all snapshots but the newest one. Whoever reads from one goes on: a file lives until it is closed.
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

// drop removes a snapshot. A crash leaves all of it, or what counts as one that was never finished.
func (s *snapshotStore) drop(id string) error {
	path := filepath.Join(s.dir, id)
	if err := os.Rename(path, path+unfinishedSuffix); err != nil {
		return err
	}
	return errors.Join(atomicfile.SyncDir(s.dir), os.RemoveAll(path+unfinishedSuffix))
}

// unfinishedSuffix ends the name of a folder that Raft has not finished yet.
const unfinishedSuffix = ".tmp"

// dropUnfinished removes what a crash left of snapshots that were being written. Raft must not run yet.
func (s *snapshotStore) dropUnfinished() error {
	left, err := filepath.Glob(filepath.Join(s.dir, "*"+unfinishedSuffix))
	// An index that was written while its snapshot was removed is alone in its folder.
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

// checkMeta verifies that the meta.json of a snapshot can be read strictly and fits the name of its directory, which is
// term, index and time. The order of snapshots depends on nothing else.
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
		return damagedSnapshot(name, "its meta.json does not fit its name or its content")
	}
	return nil
}

// Open returns a snapshot after its header was found to agree with its meta.json.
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
		return nil, nil, errors.New("its meta.json cannot be read")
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

// file opens the file of a snapshot. Raft's own way reads all of it first for a checksum, which the seals make needless.
func (s *snapshotStore) file(id string) (*os.File, error) {
	return os.Open(filepath.Join(s.dir, id, stateFile)) // #nosec G304 -- the node's own
}

func (s *snapshotStore) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func damagedSnapshot(name, how string) error { return Damaged("snapshot "+name, how) }
