package storage

import (
	"bytes"
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/sys/atomicfile"
)

// Names in the folder of a snapshot.
const (
	stateFile      = "state.bin" // the name that raft.FileSnapshotStore gives it
	frameIndexFile = "shelf"
)

// SnapshotFile is a snapshot on this disk. As a stream it is what another node is sent; this node loads it.
type SnapshotFile struct {
	*io.SectionReader // without its cover
	file              *os.File
	keys              *Keys
	id                string
}

// newSnapshotFile returns a snapshot whose header agrees with its metadata. They get the size that it has without a cover.
func newSnapshotFile(file *os.File, keys *Keys, meta *raft.SnapshotMeta) (*SnapshotFile, error) {
	content, size, err := keys.openOuterSnapshot(file, meta.Size)
	if err != nil {
		return nil, err
	}
	meta.Size = size
	_, err = keys.openVerified(io.NewSectionReader(content, 0, size), meta)
	return &SnapshotFile{io.NewSectionReader(content, 0, size), file, keys, meta.ID}, err
}

// Close closes the file, unless a shelf is in it.
func (f *SnapshotFile) Close() error {
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}

// RecordLoader receives the records of a snapshot.
type RecordLoader interface {
	// LoadFrame loads the records of one frame and returns their number. With leave they stay on the shelf, which is
	// one row of frames.
	LoadFrame(encoded []byte) (records uint64, leave bool, err error)
	// Summary returns what LoadSummary takes at the next start in place of the frames that were left. When LoadSummary fails it has changed nothing.
	Summary() ([]byte, error)
	LoadSummary(summary []byte) error
}

// LazyFrames is the run of snapshot frames whose records stay on disk and are read on demand. It counts from 0.
// Goroutines may share it. Its file is closed when nobody holds the shelf any more.
type LazyFrames struct {
	snapshot string
	file     *os.File
	frames   *seal.FrameFile
	index    frameIndex
}

// Frame returns the records in one of them.
func (s *LazyFrames) Frame(i int) ([]byte, error) {
	offset := binary.BigEndian.Uint64(s.index.Offsets[i*offsetBytes:])
	encoded, _, err := s.frames.From(s.index.First.Number+uint64(i), int64(offset)).Next() //nolint:gosec // as they were written
	if err != nil {
		return nil, damagedSnapshot(s.snapshot, err.Error())
	}
	return encoded, nil
}

// frameIndex locates the frames of a LazyFrames. It also stands in a file beside the snapshot, sealed, so that the next
// start need not read them. That file can be made again: one that is missing or does not open is none.
type frameIndex struct {
	First   position `cbor:"1,keyasint"` // of the first of them
	Behind  position `cbor:"2,keyasint"` // of the frame behind the last
	Offsets []byte   `cbor:"3,keyasint"` // uint64 big-endian each
	Summary []byte   `cbor:"4,keyasint"` // of the RecordLoader
}

const (
	offsetBytes = 8
	// indexPurpose ends with the number of the format, in which the RecordLoader's summary takes part. An index of another format does not open.
	indexPurpose = "cryptoserve/snapshot-shelf/1"
)

// position is a place between two frames of a snapshot, and what a reader knows there.
type position struct {
	Number uint64 `cbor:"1,keyasint"` // of the next frame
	Offset int64  `cbor:"2,keyasint"`
	Count  uint64 `cbor:"3,keyasint"` // of the records before
	Digest []byte `cbor:"4,keyasint"` // SHA-256 of them, to be continued
}

func (p position) equal(q position) bool {
	return p.Number == q.Number && p.Offset == q.Offset && p.Count == q.Count && bytes.Equal(p.Digest, q.Digest)
}

func (r *recordReader) position() (position, error) {
	digest, err := r.digest.(encoding.BinaryMarshaler).MarshalBinary()
	return position{r.frames.Number(), r.frames.Offset(), r.count, digest}, err
}

// Load hands the records over, as ReadSnapshot does. The shelf is nil when none were left there. What was handed over counts only when there
// is no error.
func (f *SnapshotFile) Load(loader RecordLoader) (applied uint64, _ *LazyFrames, err error) {
	frames, header, err := f.keys.openSnapshot(io.NewSectionReader(f, 0, f.Size()))
	if err != nil {
		return 0, nil, err
	}
	stream := io.NewSectionReader(f, int64(len(snapshotMagic)), f.Size()-int64(len(snapshotMagic)))
	s := &LazyFrames{snapshot: f.id, file: f.file}
	if s.frames, err = seal.OpenFrames(stream, stream.Size(), f.keys.seal, f.keys.associatedData(snapshotPurpose)); err != nil {
		return 0, nil, err
	}
	skipped, err := s.load(&recordReader{frames: frames, digest: sha256.New()}, loader, f.keys.readIndex(s))
	if err != nil {
		return 0, nil, err
	}
	if s.size() == 0 {
		return header.Applied, nil, nil
	}
	if !skipped {
		if s.index.Summary, err = loader.Summary(); err != nil {
			return 0, nil, err
		}
		_ = f.keys.writeIndex(s) // without it the next start reads all of the snapshot
	}
	f.file = nil // it is the shelf's
	return header.Applied, s, nil
}

// load reads the records. With an index that is known it jumps over those on the shelf.
func (s *LazyFrames) load(r *recordReader, loader RecordLoader, known *frameIndex) (skipped bool, err error) {
	for {
		at, err := r.position()
		if err != nil {
			return skipped, err
		}
		if known != nil && at.equal(known.First) {
			if skipped = s.skip(r, loader, known) == nil; skipped { // an index that does not fit is made again
				at = known.Behind
			}
			known = nil
		}
		encoded, last, err := r.next()
		if err != nil {
			return skipped, err
		}
		leave := false
		if !last {
			var n uint64
			if n, leave, err = loader.LoadFrame(encoded); err != nil {
				return skipped, fmt.Errorf("frame %d: %w", at.Number, err)
			}
			r.count += n
		}
		if err := s.add(at, leave); err != nil || last {
			return skipped, err
		}
	}
}

// skip goes on behind the shelf.
func (s *LazyFrames) skip(r *recordReader, loader RecordLoader, known *frameIndex) error {
	digest := sha256.New()
	if err := digest.(encoding.BinaryUnmarshaler).UnmarshalBinary(known.Behind.Digest); err != nil {
		return err
	}
	if err := loader.LoadSummary(known.Summary); err != nil {
		return err
	}
	s.index = *known
	r.frames, r.digest, r.count = s.frames.From(known.Behind.Number, known.Behind.Offset), digest, known.Behind.Count
	return nil
}

func (s *LazyFrames) size() int { return len(s.index.Offsets) / offsetBytes }

// add notes a frame that was read.
func (s *LazyFrames) add(at position, leave bool) error {
	begun, ended := s.size() > 0, s.index.Behind.Number > 0
	switch {
	case leave && ended:
		return errors.New("the records that are left there do not follow each other")
	case leave && !begun:
		s.index.First = at
	case !leave && begun && !ended:
		s.index.Behind = at
	}
	if leave {
		s.index.Offsets = binary.BigEndian.AppendUint64(s.index.Offsets, uint64(at.Offset)) //nolint:gosec // not negative
	}
	return nil
}

// indexPath is where the index of a shelf stands.
func (s *LazyFrames) indexPath() string {
	return filepath.Join(filepath.Dir(s.file.Name()), frameIndexFile)
}

// indexAssociatedData binds an index to its snapshot.
func (k *Keys) indexAssociatedData(s *LazyFrames) []byte {
	return append(k.associatedData(indexPurpose), s.frames.ID()...)
}

// writeIndex seals the index, with a cover if the disk has one.
func (k *Keys) writeIndex(s *LazyFrames) error {
	encoded, err := command.Marshal(s.index)
	if err != nil {
		return err
	}
	sealed, err := k.seal.Seal(nil, k.indexAssociatedData(s), encoded)
	if err != nil {
		return err
	}
	var file bytes.Buffer
	outer, err := k.newOuterWriter(&file)
	if err != nil {
		return err
	}
	if outer == nil {
		return atomicfile.Replace(s.indexPath(), sealed)
	}
	if _, err := outer.Write(sealed); err != nil {
		return err
	}
	if err := outer.finish(); err != nil {
		return err
	}
	return atomicfile.Replace(s.indexPath(), file.Bytes())
}

// readIndex returns the index that was written, nil for none.
func (k *Keys) readIndex(s *LazyFrames) *frameIndex {
	file, err := os.ReadFile(s.indexPath())
	if err != nil {
		return nil
	}
	content, size, err := k.openOuterSnapshot(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil
	}
	sealed, err := io.ReadAll(io.NewSectionReader(content, 0, size))
	if err != nil {
		return nil
	}
	encoded, err := k.seal.Open(nil, k.indexAssociatedData(s), sealed)
	index := new(frameIndex)
	if err != nil || command.Unmarshal(encoded, index) != nil {
		return nil
	}
	return index
}
