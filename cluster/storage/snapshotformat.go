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
//	magic(8) = "cssnap" 0 version(1) || a stream of encrypted chunks, called frames (see package seal)
//
// The associated data is "cryptoserve/snapshot/1" followed by the cluster ID, each prefixed with its length. The first
// frame is the header and the last is the trailer. The frames in between hold consecutive records, which are never
// split across frames.
const (
	snapshotMagic   = "cssnap\x00\x01"
	snapshotPurpose = "cryptoserve/snapshot/1"
	// frameBytes is the target size in bytes of one encrypted chunk (frame) of a snapshot. A frame exceeds it by at
	// most one record.
	frameBytes = 64 << 10
)

// snapshotHeader is an authenticated copy of Raft's otherwise unprotected meta.json.
type snapshotHeader struct {
	Cluster            string   `cbor:"1,keyasint"`
	Applied            uint64   `cbor:"2,keyasint"` // last applied log index
	Index              uint64   `cbor:"3,keyasint"` // this and the following fields mirror meta.json
	Term               uint64   `cbor:"4,keyasint"`
	ConfigurationIndex uint64   `cbor:"5,keyasint"`
	Configuration      [32]byte `cbor:"6,keyasint"` // SHA-256 of the encoded configuration
}

type snapshotTrailer struct {
	Count  uint64   `cbor:"1,keyasint"` // number of records
	Digest [32]byte `cbor:"2,keyasint"` // SHA-256 of the records, equal to the state digest
}

func (k *Keys) header(applied uint64, meta *raft.SnapshotMeta) snapshotHeader {
	return snapshotHeader{
		Cluster: k.cluster, Applied: applied, Index: meta.Index, Term: meta.Term, ConfigurationIndex: meta.ConfigurationIndex,
		Configuration: sha256.Sum256(raft.EncodeConfiguration(meta.Configuration)),
	}
}

// Records calls yield with each encoded record of a state, in deterministic order.
type Records func(yield func(encoded []byte) error) error

// WriteSnapshot writes a snapshot of the state to w. applied is the index of the last log entry that the state
// includes.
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

// ReadSnapshot passes a snapshot's records to add, one frame at a time, and returns the last applied index. add returns
// the number of records in the frame. On error, the caller must discard the records.
func (k *Keys) ReadSnapshot(r io.Reader, add func(encoded []byte) (uint64, error)) (applied uint64, err error) {
	f, header, err := k.openSnapshot(r)
	if err != nil {
		return 0, err
	}
	return header.Applied, readRecords(f, add)
}

// openSnapshot reads and verifies the magic and header.
func (k *Keys) openSnapshot(r io.Reader) (f *seal.FrameReader, header snapshotHeader, err error) {
	head := make([]byte, len(snapshotMagic))
	if _, err := io.ReadFull(r, head); err != nil {
		return nil, header, fmt.Errorf("read snapshot header: %w", err)
	}
	if string(head[:len(snapshotMagic)-1]) != snapshotMagic[:len(snapshotMagic)-1] {
		return nil, header, errors.New("the file is not a snapshot")
	}
	if v := head[len(snapshotMagic)-1]; v != snapshotMagic[len(snapshotMagic)-1] {
		return nil, header, fmt.Errorf("snapshot format version %d is not supported by this release", v)
	}
	if f, err = seal.NewFrameReader(r, k.seal, k.associatedData(snapshotPurpose)); err != nil {
		return nil, header, err
	}
	b, last, err := f.Next()
	switch {
	case err != nil:
		return nil, header, err
	case last:
		return nil, header, errors.New("the snapshot is truncated after its header")
	}
	if err := command.Unmarshal(b, &header); err != nil {
		return nil, header, err
	}
	if header.Cluster != k.cluster {
		return nil, header, errors.New("the snapshot belongs to another cluster")
	}
	return f, header, nil
}

// readRecords reads the frames after the header and verifies the trailer. If add is nil, it checks only the digest and
// not the record count.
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

// recordReader reads the frames that follow a snapshot's header.
type recordReader struct {
	frames *seal.FrameReader
	digest hash.Hash
	// count is the number of records read so far. The caller updates it, unless the uncounted field is true.
	count     uint64
	uncounted bool
}

// next returns the records of the next frame. When it reaches the trailer, it verifies the snapshot and returns last ==
// true.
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
		return nil, false, fmt.Errorf("decode snapshot trailer: %w", err)
	}
	if !r.uncounted && t.Count != r.count || !bytes.Equal(t.Digest[:], r.digest.Sum(nil)) {
		return nil, false, fmt.Errorf("the snapshot's records do not match the digest or record count (%d) "+
			"in its trailer", t.Count)
	}
	return nil, true, nil
}
