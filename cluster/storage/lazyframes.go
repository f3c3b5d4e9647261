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

// File names in a snapshot directory.
const (
	stateFile      = "state.bin" // fixed by raft.FileSnapshotStore
	frameIndexFile = "shelf"
)

// SnapshotFile is a local snapshot. Read it as a stream to send it to a peer, or call Load to load it.
type SnapshotFile struct {
	*io.SectionReader // content without the node's outer encryption layer
	file              *os.File
	keys              *Keys
	id                string
}

// newSnapshotFile opens a snapshot and verifies its header against meta. It sets meta.Size to the snapshot's size
// without the outer encryption layer (see outerlayer.go).
func newSnapshotFile(file *os.File, keys *Keys, meta *raft.SnapshotMeta) (*SnapshotFile, error) {
	content, size, err := keys.openOuterSnapshot(file, meta.Size)
	if err != nil {
		return nil, err
	}
	meta.Size = size
	_, err = keys.openVerified(io.NewSectionReader(content, 0, size), meta)
	return &SnapshotFile{io.NewSectionReader(content, 0, size), file, keys, meta.ID}, err
}

// Close closes the file, unless Load has transferred ownership of it to a LazyFrames.
func (f *SnapshotFile) Close() error {
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}

// RecordLoader receives the records of a snapshot.
type RecordLoader interface {
	// LoadFrame loads one frame (a decrypted chunk of the snapshot) and returns its record count. The "leave" result is
	// true if the records should stay on disk and be read on demand. All such frames must be consecutive.
	LoadFrame(encoded []byte) (records uint64, leave bool, err error)
	// Summary describes the frames left on disk. At the next start, LoadSummary receives that description, so that
	// those frames need not be read. A failed LoadSummary must change nothing.
	Summary() ([]byte, error)
	LoadSummary(summary []byte) error
}

// LazyFrames gives access to the consecutive frames (encrypted chunks) of a snapshot whose records stay on disk and are
// read on demand. The frames are numbered from 0. It is safe for concurrent use. Its file is closed when it is garbage
// collected.
type LazyFrames struct {
	snapshot string
	file     *os.File
	frames   *seal.FrameFile
	index    frameIndex
}

// Frame returns the encoded records of frame i.
func (s *LazyFrames) Frame(i int) ([]byte, error) {
	offset := binary.BigEndian.Uint64(s.index.Offsets[i*offsetBytes:])
	encoded, _, err := s.frames.From(s.index.First.Number+uint64(i), int64(offset)).Next() //nolint:gosec // this node wrote the offsets
	if err != nil {
		return nil, damagedSnapshot(s.snapshot, err.Error())
	}
	return encoded, nil
}

// frameIndex holds the file offsets of the snapshot frames that are read on demand. It is cached in an encrypted file
// next to the snapshot, so that the next start can skip those frames. A missing or unreadable cache is rebuilt.
type frameIndex struct {
	First   position `cbor:"1,keyasint"` // start of the first frame that is read on demand
	Behind  position `cbor:"2,keyasint"` // end of the last such frame
	Offsets []byte   `cbor:"3,keyasint"` // offset of each such frame, as a big-endian uint64
	Summary []byte   `cbor:"4,keyasint"` // from RecordLoader.Summary
}

const (
	offsetBytes = 8
	// indexPurpose is the associated data for encrypting a frameIndex. It ends with a format version, which also
	// applies to the RecordLoader's summary. An index in another format fails to decrypt.
	indexPurpose = "cryptoserve/snapshot-shelf/1"
)

// position is a boundary between two frames (encrypted chunks) of a snapshot, with the reader's state at that point.
type position struct {
	Number uint64 `cbor:"1,keyasint"` // number of the next frame
	Offset int64  `cbor:"2,keyasint"`
	Count  uint64 `cbor:"3,keyasint"` // records so far
	Digest []byte `cbor:"4,keyasint"` // marshaled SHA-256 state over those records
}

func (p position) equal(q position) bool {
	return p.Number == q.Number && p.Offset == q.Offset && p.Count == q.Count && bytes.Equal(p.Digest, q.Digest)
}

func (r *recordReader) position() (position, error) {
	digest, err := r.digest.(encoding.BinaryMarshaler).MarshalBinary()
	return position{r.frames.Number(), r.frames.Offset(), r.count, digest}, err
}

// Load passes the snapshot's records to loader, like ReadSnapshot. The returned LazyFrames gives access to the records
// that loader chose to leave on disk, and is nil if there are none. On error, the caller must discard the loaded
// records.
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
		_ = f.keys.writeIndex(s) // on failure, the next start reads the whole snapshot
	}
	f.file = nil // now owned by s
	return header.Applied, s, nil
}

// load passes the snapshot's records to the loader. The "known" argument is the cached frame index, or nil. If that
// index matches the snapshot, the frames that stay on disk are skipped and the first result is true.
func (s *LazyFrames) load(r *recordReader, loader RecordLoader, known *frameIndex) (skipped bool, err error) {
	for {
		at, err := r.position()
		if err != nil {
			return skipped, err
		}
		if known != nil && at.equal(known.First) {
			if skipped = s.skip(r, loader, known) == nil; skipped { // a mismatched index is rebuilt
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

// skip uses the cached frame index to advance r past the frames that stay on disk, without reading them.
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

// add updates the index after reading the frame at the given position. The "leave" argument is true if the frame's
// records stay on disk.
func (s *LazyFrames) add(at position, leave bool) error {
	begun, ended := s.size() > 0, s.index.Behind.Number > 0
	switch {
	case leave && ended:
		return errors.New("the snapshot frames that stay on disk are not consecutive")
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

// indexPath returns the path of the cached frame index.
func (s *LazyFrames) indexPath() string {
	return filepath.Join(filepath.Dir(s.file.Name()), frameIndexFile)
}

// indexAssociatedData returns the associated data that binds a cached frame index to its snapshot.
func (k *Keys) indexAssociatedData(s *LazyFrames) []byte {
	return append(k.associatedData(indexPurpose), s.frames.ID()...)
}

// writeIndex encrypts and stores the frame index. After a master key rotation, it also adds the outer encryption layer
// (see outerlayer.go).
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

// readIndex returns the cached frame index, or nil.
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
