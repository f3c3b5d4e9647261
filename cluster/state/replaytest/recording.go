// Package replaytest checks that commands have the results that they had in each release. Nodes of two releases apply
// the same log during a rolling upgrade, so any difference would make their states diverge.
//
// tools/dev/record-commands.sh creates a recording with a release's source. It compiles this package against that source.
package replaytest

import (
	"errors"
	"fmt"
	"io"

	"github.com/fxamacker/cbor/v2"
	"github.com/klauspost/compress/zstd"

	"cryptoserve/engine/record/command"
)

// Step is an entry of a recording. It produces a state, from either a snapshot or a command. Several steps can continue
// from the same state, so histories share their common beginning.
type Step struct {
	// Source is the release's test that the step comes from.
	Source string `cbor:"1,keyasint,omitempty"`
	// Snapshot is the output of View.EncodeItems. It is used if there is no command.
	Snapshot []byte `cbor:"2,keyasint,omitempty"`

	// Command is the encoded command of the log entry at Index. It applies to the state that was produced Back steps
	// earlier, with the cluster at protocol version Version.
	Command []byte `cbor:"3,keyasint,omitempty"`
	Index   uint64 `cbor:"4,keyasint,omitempty"`
	Back    int    `cbor:"5,keyasint,omitempty"`
	Version uint32 `cbor:"6,keyasint,omitempty"`

	Outcome command.Outcome `cbor:"7,keyasint,omitempty"`
	Digest  ShortDigest     `cbor:"8,keyasint"`
}

// ShortDigest is the beginning of a state digest. Digests do not compress, and need only detect accidents here.
type ShortDigest [4]byte

// windowBytes lets a snapshot compress against those of earlier tests.
const windowBytes = 64 << 20

// Write stores a recording as a CBOR sequence (RFC 8742) that is compressed with Zstandard.
func Write(w io.Writer, steps []Step) error {
	compressor, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(windowBytes))
	if err != nil {
		return err
	}

	encoder := cbor.NewEncoder(compressor)
	for _, step := range steps {
		if err := encoder.Encode(step); err != nil {
			return errors.Join(err, compressor.Close())
		}
	}
	return compressor.Close()
}

// Read decodes the output of Write.
func Read(r io.Reader) ([]Step, error) {
	decompressor, err := zstd.NewReader(r)
	if err != nil {
		return nil, err
	}
	defer decompressor.Close()

	var steps []Step
	decoder := cbor.NewDecoder(decompressor)
	for {
		var step Step
		err := decoder.Decode(&step)
		if errors.Is(err, io.EOF) {
			return steps, nil
		}
		if err != nil {
			return nil, fmt.Errorf("decode step %d: %w", len(steps), err)
		}
		steps = append(steps, step)
	}
}
