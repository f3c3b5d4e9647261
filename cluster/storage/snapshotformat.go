package storage

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/record/command"
)

// A snapshot is
//
//	magic(8) = "cssnap" 0 version(1) || a stream of frames, as package seal says
//
// whose associated data is lp("cryptoserve/snapshot/1") lp(cluster id). The first frame is the header, the last one the trailer; those
// between hold records, one behind the other, which are never split between frames.
const (
	snapshotMagic   = "cssnap\x00\x01"
	snapshotPurpose = "cryptoserve/snapshot/1"
	// A frame holds about frameBytes and never more than one record above it.
	frameBytes = 64 << 10
)

// snapshotHeader repeats what Raft's meta.json says in clear, which nothing else protects.
type snapshotHeader struct {
	Cluster            string   `cbor:"1,keyasint"`
	Applied            uint64   `cbor:"2,keyasint"` // index of the last entry in the state
	Index              uint64   `cbor:"3,keyasint"` // as meta.json, and so on
	Term               uint64   `cbor:"4,keyasint"`
	ConfigurationIndex uint64   `cbor:"5,keyasint"`
	Configuration      [32]byte `cbor:"6,keyasint"` // SHA-256 of the encoded configuration
}

type snapshotTrailer struct {
	Count  uint64   `cbor:"1,keyasint"` // of records
	Digest [32]byte `cbor:"2,keyasint"` // SHA-256 over the records: the digest of the state
}

func (k *Keys) header(applied uint64, meta *raft.SnapshotMeta) snapshotHeader {
	return snapshotHeader{
		Cluster: k.cluster, Applied: applied, Index: meta.Index, Term: meta.Term, ConfigurationIndex: meta.ConfigurationIndex,
		Configuration: sha256.Sum256(raft.EncodeConfiguration(meta.Configuration)),
	}
}

// Records calls yield with each encoded record of a state, in an order that equal states share.
type Records func(yield func(encoded []byte) error) error

// WriteSnapshot writes the state that the entry applied gave, as a snapshot with these metadata.
func (k *Keys) WriteSnapshot(w io.Writer, meta *raft.SnapshotMeta, applied uint64, records Records) error {
	if _, err := io.WriteString(w, snapshotMagic); err != nil {
		return err
	}
	f, err := seal.NewFrameWriter(w, k.seal, k.associatedData(snapshotPurpose))
	if err != nil {
		return err
	}
	if err := writeFrame(f, k.header(applied, meta), false); err != nil {
		return err
	}
	var trailer snapshotTrailer
	digest := sha256.New()
	buffer := make([]byte, 0, frameBytes)
	err = records(func(encoded []byte) error {
		trailer.Count++
		digest.Write(encoded)
		if len(buffer) > 0 && len(buffer)+len(encoded) > frameBytes {
			if err := f.Write(buffer, false); err != nil {
				return err
			}
			buffer = buffer[:0]
		}
		buffer = append(buffer, encoded...)
		return nil
	})
	if err == nil && len(buffer) > 0 {
		err = f.Write(buffer, false)
	}
	if err != nil {
		return err
	}
	trailer.Digest = [32]byte(digest.Sum(nil))
	return writeFrame(f, trailer, true)
}

func writeFrame(f *seal.FrameWriter, content any, last bool) error {
	encoded, err := command.Marshal(content)
	if err != nil {
		return err
	}
	return f.Write(encoded, last)
}

// ReadSnapshot hands the records of a snapshot over, some at a time, and returns the index of the last entry in the state. add returns
// how many they were. What was handed over counts only when there is no error.
func (k *Keys) ReadSnapshot(r io.Reader, add func(encoded []byte) (uint64, error)) (applied uint64, err error) {
	f, header, err := k.openSnapshot(r)
	if err != nil {
		return 0, err
	}
	return header.Applied, readRecords(f, add)
}

// openSnapshot reads as far as the header.
func (k *Keys) openSnapshot(r io.Reader) (f *seal.FrameReader, header snapshotHeader, err error) {
	head := make([]byte, len(snapshotMagic))
	if _, err := io.ReadFull(r, head); err != nil {
		return nil, header, fmt.Errorf("its beginning cannot be read: %w", err)
	}
	if string(head[:len(snapshotMagic)-1]) != snapshotMagic[:len(snapshotMagic)-1] {
		return nil, header, errors.New("it does not begin as a snapshot")
	}
	if v := head[len(snapshotMagic)-1]; v != snapshotMagic[len(snapshotMagic)-1] {
		return nil, header, fmt.Errorf("its format is version %d, which this program does not know", v)
	}
	if f, err = seal.NewFrameReader(r, k.seal, k.associatedData(snapshotPurpose)); err != nil {
		return nil, header, err
	}
	b, last, err := f.Next()
	switch {
	case err != nil:
		return nil, header, err
	case last:
		return nil, header, errors.New("it ends after its header")
	}
	if err := command.Unmarshal(b, &header); err != nil {
		return nil, header, err
	}
	if header.Cluster != k.cluster {
		return nil, header, errors.New("it belongs to another cluster")
	}
	return f, header, nil
}

// readRecords reads the rest of a snapshot, and whether it is whole. Without add nobody counts the records: the digest covers them.
func readRecords(f *seal.FrameReader, add func([]byte) (uint64, error)) error {
	r := recordReader{frames: f, digest: sha256.New(), uncounted: add == nil}
	for {
		b, last, err := r.next()
		if err != nil || last {
			return err
		}
		if add == nil {
			continue
		}
		n, err := add(b)
		if err != nil {
			return fmt.Errorf("frame %d: %w", f.Number()-1, err)
		}
		r.count += n
	}
}

// recordReader reads the frames of a snapshot behind its header.
type recordReader struct {
	frames *seal.FrameReader
	digest hash.Hash
	// count is of the records that were read, which the caller counts, or says that nobody does.
	count     uint64
	uncounted bool
}

// next returns the records of the next frame, or that there is none and the snapshot is whole.
func (r *recordReader) next() (encoded []byte, last bool, err error) {
	b, last, err := r.frames.Next()
	if err != nil {
		return nil, false, err
	}
	if !last {
		r.digest.Write(b)
		return b, false, nil
	}
	var t snapshotTrailer
	if err := command.Unmarshal(b, &t); err != nil {
		return nil, false, fmt.Errorf("its last frame: %w", err)
	}
	if !r.uncounted && t.Count != r.count || !bytes.Equal(t.Digest[:], r.digest.Sum(nil)) {
		return nil, false, fmt.Errorf("its records are not the %d that were written", t.Count)
	}
	return nil, true, nil
}
