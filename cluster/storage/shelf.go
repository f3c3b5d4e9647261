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
	stateFile = "state.bin" // the name that raft.FileSnapshotStore gives it
	shelfFile = "shelf"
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
	content, size, err := keys.uncovered(file, meta.Size)
	if err != nil {
		return nil, err
	}
	meta.Size = size
	_, err = keys.openFor(io.NewSectionReader(content, 0, size), meta)
	return &SnapshotFile{io.NewSectionReader(content, 0, size), file, keys, meta.ID}, err
}

// Close closes the file, unless a shelf is in it.
func (f *SnapshotFile) Close() error {
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}

// Taker takes the records of a snapshot.
type Taker interface {
	// Take takes those of one frame and returns how many they are. With leave they stay on the shelf, which is one row of frames.
	Take(encoded []byte) (records uint64, leave bool, err error)
	// Summary returns what Skip takes at the next start in place of the frames that were left. When Skip fails it has changed nothing.
	Summary() ([]byte, error)
	Skip(summary []byte) error
}

// Shelf is the frames of a snapshot whose records this node has left there, to read them when somebody needs them. It counts from 0.
// Goroutines may share it. Its file is closed when nobody holds the shelf any more.
type Shelf struct {
	snapshot string
	file     *os.File
	frames   *seal.FrameFile
	index    shelfIndex
}

// Frame returns the records in one of them.
func (s *Shelf) Frame(i int) ([]byte, error) {
	offset := binary.BigEndian.Uint64(s.index.Offsets[i*offsetBytes:])
	encoded, _, err := s.frames.From(s.index.First.Number+uint64(i), int64(offset)).Next() //nolint:gosec // as they were written
	if err != nil {
		return nil, damagedSnapshot(s.snapshot, err.Error())
	}
	return encoded, nil
}

// shelfIndex leads to the frames of a shelf. It also stands in a file beside the snapshot, sealed, so that the next start need not read
// them. That file can be made again: one that is missing or does not open is none.
type shelfIndex struct {
	First   position `cbor:"1,keyasint"` // of the first of them
	Behind  position `cbor:"2,keyasint"` // of the frame behind the last
	Offsets []byte   `cbor:"3,keyasint"` // uint64 big-endian each
	Summary []byte   `cbor:"4,keyasint"` // of the Taker
}

const (
	offsetBytes = 8
	// indexPurpose ends with the number of the format, in which the Taker's summary takes part. An index of another format does not open.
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
func (f *SnapshotFile) Load(take Taker) (applied uint64, _ *Shelf, err error) {
	frames, header, err := f.keys.openSnapshot(io.NewSectionReader(f, 0, f.Size()))
	if err != nil {
		return 0, nil, err
	}
	stream := io.NewSectionReader(f, int64(len(snapshotMagic)), f.Size()-int64(len(snapshotMagic)))
	s := &Shelf{snapshot: f.id, file: f.file}
	if s.frames, err = seal.OpenFrames(stream, stream.Size(), f.keys.seal, f.keys.associated(snapshotPurpose)); err != nil {
		return 0, nil, err
	}
	jumped, err := s.load(&recordReader{frames: frames, digest: sha256.New()}, take, f.keys.readIndex(s))
	if err != nil {
		return 0, nil, err
	}
	if s.size() == 0 {
		return header.Applied, nil, nil
	}
	if !jumped {
		if s.index.Summary, err = take.Summary(); err != nil {
			return 0, nil, err
		}
		_ = f.keys.writeIndex(s) // without it the next start reads all of the snapshot
	}
	f.file = nil // it is the shelf's
	return header.Applied, s, nil
}

// load reads the records. With an index that is known it jumps over those on the shelf.
func (s *Shelf) load(r *recordReader, take Taker, known *shelfIndex) (jumped bool, err error) {
	for {
		at, err := r.position()
		if err != nil {
			return jumped, err
		}
		if known != nil && at.equal(known.First) {
			if jumped = s.jump(r, take, known) == nil; jumped { // an index that does not fit is made again
				at = known.Behind
			}
			known = nil
		}
		encoded, last, err := r.next()
		if err != nil {
			return jumped, err
		}
		leave := false
		if !last {
			var n uint64
			if n, leave, err = take.Take(encoded); err != nil {
				return jumped, fmt.Errorf("frame %d: %w", at.Number, err)
			}
			r.count += n
		}
		if err := s.add(at, leave); err != nil || last {
			return jumped, err
		}
	}
}

// jump goes on behind the shelf.
func (s *Shelf) jump(r *recordReader, take Taker, known *shelfIndex) error {
	digest := sha256.New()
	if err := digest.(encoding.BinaryUnmarshaler).UnmarshalBinary(known.Behind.Digest); err != nil {
		return err
	}
	if err := take.Skip(known.Summary); err != nil {
		return err
	}
	s.index = *known
	r.frames, r.digest, r.count = s.frames.From(known.Behind.Number, known.Behind.Offset), digest, known.Behind.Count
	return nil
}

func (s *Shelf) size() int { return len(s.index.Offsets) / offsetBytes }

// add notes a frame that was read.
func (s *Shelf) add(at position, leave bool) error {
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
func (s *Shelf) indexPath() string { return filepath.Join(filepath.Dir(s.file.Name()), shelfFile) }

// indexData binds an index to its snapshot.
func (k *Keys) indexData(s *Shelf) []byte {
	return append(k.associated(indexPurpose), s.frames.ID()...)
}

// writeIndex seals the index, with a cover if the disk has one.
func (k *Keys) writeIndex(s *Shelf) error {
	encoded, err := command.Marshal(s.index)
	if err != nil {
		return err
	}
	sealed, err := k.seal.Seal(nil, k.indexData(s), encoded)
	if err != nil {
		return err
	}
	var file bytes.Buffer
	cover, err := k.newCoverWriter(&file)
	if err != nil {
		return err
	}
	if cover == nil {
		return atomicfile.Replace(s.indexPath(), sealed)
	}
	if _, err := cover.Write(sealed); err != nil {
		return err
	}
	if err := cover.end(); err != nil {
		return err
	}
	return atomicfile.Replace(s.indexPath(), file.Bytes())
}

// readIndex returns the index that was written, nil for none.
func (k *Keys) readIndex(s *Shelf) *shelfIndex {
	file, err := os.ReadFile(s.indexPath())
	if err != nil {
		return nil
	}
	content, size, err := k.uncovered(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil
	}
	sealed, err := io.ReadAll(io.NewSectionReader(content, 0, size))
	if err != nil {
		return nil
	}
	encoded, err := k.seal.Open(nil, k.indexData(s), sealed)
	index := new(shelfIndex)
	if err != nil || command.Unmarshal(encoded, index) != nil {
		return nil
	}
	return index
}
