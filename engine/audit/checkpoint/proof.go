package checkpoint

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/mod/sumdb/tlog"
)

const proofHeader = "c2sp.org/tlog-proof@v1"

// maxProofBytes limits the size of a proof file. It has room for a checkpoint, 64 hashes, and the longest audit line in
// base64 as extra data.
const maxProofBytes = 1 << 20

// Proof is an inclusion proof for a record, stored as a .tlog-proof file (c2sp.org/tlog-proof).
type Proof struct {
	Index      int64 // zero-based index of the record's leaf
	Hashes     tlog.RecordProof
	Checkpoint []byte // the signed checkpoint
	// Extra is optional data added by the proof's creator, such as the record itself. It is not authenticated.
	Extra []byte
}

// Prove returns the inclusion proof for the leaf at index in the tree of a signed checkpoint.
func Prove(signed []byte, index int64, tree tlog.HashReader) (*Proof, error) {
	c, err := Parse(signed)
	if err != nil {
		return nil, err
	}
	if index < 0 || index >= c.N {
		return nil, fmt.Errorf("the checkpoint of %q has %d records, so index %d is out of range", c.Origin, c.N, index)
	}
	hashes, err := tlog.ProveRecord(c.N, index, tree)
	if err != nil {
		return nil, fmt.Errorf("failed to build the inclusion proof for record %d of log %q: %w", index, c.Origin, err)
	}
	return &Proof{Index: index, Hashes: hashes, Checkpoint: signed}, nil
}

// Check verifies that the proof's checkpoint satisfies the policy and includes leaf at p.Index, and returns the
// checkpoint. In an audit log, a leaf is the 32-byte hash of a record's line. Errors are as for Policy.Verify.
func (p *Proof) Check(leaf []byte, policy *Policy) (Checkpoint, error) {
	t, err := policy.Verify(p.Checkpoint)
	if _, signedByLog := errors.AsType[*QuorumError](err); err != nil && !signedByLog {
		return Checkpoint{}, err
	}
	if p.Index < 0 || p.Index >= t.N || tlog.CheckRecord(p.Hashes, t.N, t.Hash, p.Index, tlog.RecordHash(leaf)) != nil {
		return Checkpoint{}, fmt.Errorf("the record is not at index %d of log %q: the inclusion proof does not "+
			"match the root hash", p.Index, t.Origin)
	}
	return t.Checkpoint, cmp.Or(err, t.CoversIndex(p.Index))
}

// Marshal encodes the proof in the tlog-proof file format.
func (p *Proof) Marshal() []byte {
	var b bytes.Buffer
	b.WriteString(proofHeader + "\n")
	if len(p.Extra) > 0 {
		b.WriteString("extra " + base64.StdEncoding.EncodeToString(p.Extra) + "\n")
	}
	fmt.Fprintf(&b, "index %d\n", p.Index)
	for _, h := range p.Hashes {
		b.WriteString(h.String() + "\n")
	}
	b.WriteString("\n")
	b.Write(p.Checkpoint)
	return b.Bytes()
}

// ParseProof parses a proof without verifying it.
func ParseProof(file []byte) (*Proof, error) {
	if len(file) > maxProofBytes {
		return nil, fmt.Errorf("the proof has %d bytes, which exceeds the limit of %d", len(file), maxProofBytes)
	}
	head, signed, ok := bytes.Cut(file, []byte("\n\n"))
	lines := strings.Split(string(head), "\n")
	if !ok || lines[0] != proofHeader {
		return nil, fmt.Errorf("malformed proof: it must start with %q and end with a checkpoint", proofHeader)
	}
	p := &Proof{Checkpoint: signed}
	lines = lines[1:]
	if len(lines) > 0 {
		if extra, ok := strings.CutPrefix(lines[0], "extra "); ok {
			if p.Extra, ok = decode64(extra); !ok || len(p.Extra) == 0 {
				return nil, errors.New("the proof's 'extra' line is not valid base64")
			}
			lines = lines[1:]
		}
	}
	if len(lines) == 0 || !strings.HasPrefix(lines[0], "index ") {
		return nil, errors.New("the proof has no 'index' line")
	}
	var err error
	if p.Index, err = parseNumber(strings.TrimPrefix(lines[0], "index ")); err != nil {
		return nil, fmt.Errorf("proof index: %w", err)
	}
	for i, line := range lines[1:] {
		h, err := parseHash(line)
		if err != nil {
			return nil, fmt.Errorf("proof hash %d: %w", i+1, err)
		}
		p.Hashes = append(p.Hashes, h)
	}
	if _, err := Parse(signed); err != nil {
		return nil, err
	}
	return p, nil
}
