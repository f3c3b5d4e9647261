package witness

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit/checkpoint"
)

const (
	// maxProof is the maximum number of hashes in a consistency proof.
	maxProof = 63
	// MaxRequestBytes is the maximum size of an add-checkpoint request.
	MaxRequestBytes = checkpoint.MaxBytes + 4<<10
)

// request is the body of add-checkpoint:
//
//	old SIZE
//	HASH, base64; up to 63 of them
//
//	CHECKPOINT
type request struct {
	old    int64
	proof  tlog.TreeProof
	signed []byte
	shown  checkpoint.Checkpoint // parsed from signed
}

func (r *request) marshal() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "old %d\n", r.old)
	for _, h := range r.proof {
		fmt.Fprintln(&b, h)
	}
	b.WriteByte('\n')
	b.Write(r.signed)
	return b.Bytes()
}

func parseRequest(body []byte) (*request, error) {
	if len(body) > MaxRequestBytes {
		return nil, fmt.Errorf("the request has %d bytes, which exceeds the limit of %d", len(body), MaxRequestBytes)
	}
	head, signed, ok := bytes.Cut(body, []byte("\n\n"))
	lines := strings.Split(string(head), "\n")
	old, isOld := strings.CutPrefix(lines[0], "old ")
	if !ok || !isOld {
		return nil, errors.New("the request must start with the line 'old SIZE' and end with a blank line followed by a " +
			"checkpoint")
	}
	r := &request{signed: signed}
	var err error
	if r.old, err = strconv.ParseInt(old, 10, 64); err != nil || r.old < 0 || strconv.FormatInt(r.old, 10) != old {
		return nil, fmt.Errorf("old size %.40q is not a decimal number from 0 to 2^63-1 without leading zeros", old)
	}
	if len(lines)-1 > maxProof {
		return nil, fmt.Errorf("the consistency proof has %d hashes, which exceeds the limit of %d", len(lines)-1, maxProof)
	}
	for _, line := range lines[1:] {
		h, err := tlog.ParseHash(line)
		if err != nil {
			return nil, fmt.Errorf("consistency proof: %.60q is not a base64-encoded 32-byte hash", line)
		}
		r.proof = append(r.proof, h)
	}
	r.shown, err = checkpoint.Parse(signed)
	return r, err
}

// emptyTree is the root hash of a tree without leaves (RFC 6962 section 2.1).
var emptyTree = tlog.Hash(sha256.Sum256(nil))

// check returns nil if the request's checkpoint extends the given tree, which is the one that the witness cosigned
// last. That tree has size 0 if nothing has been cosigned.
func (r *request) check(latest tlog.Tree) *RejectionError {
	switch size := r.shown.N; {
	case size == 0 && r.shown.Hash != emptyTree:
		return reject(http.StatusUnprocessableEntity, "invalid root hash for an empty tree")
	case r.old > size:
		return reject(http.StatusBadRequest, "old size %d exceeds the checkpoint size %d", r.old, size)
	case r.old != latest.N:
		rejection := reject(http.StatusConflict, "the latest cosigned checkpoint has size %d, not %d", latest.N, r.old)
		rejection.Size = latest.N
		return rejection
	case r.old == 0 && len(r.proof) > 0:
		return reject(http.StatusUnprocessableEntity, "the consistency proof must be empty if the old size is 0")
	case r.old > 0 && tlog.CheckTree(r.proof, size, r.shown.Hash, latest.N, latest.Hash) != nil:
		return reject(http.StatusUnprocessableEntity, "the consistency proof does not match the cosigned "+
			"checkpoint of %d records", latest.N)
	}
	return nil
}
