package checkpoint

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

// MaxBytes is the size up to which a signed checkpoint is read. It has room for 30 cosignatures of the largest kind; the format asks for 16.
const MaxBytes = 128 << 10

// Checkpoint is the head of a log's tree.
type Checkpoint struct {
	Origin string // which log: cryptoserve/CLUSTER/NODE
	tlog.Tree
}

// text returns what is signed.
func (c Checkpoint) text() string { return fmt.Sprintf("%s\n%d\n%s\n", c.Origin, c.N, c.Hash) }

// Parse reads a checkpoint without checking any signature: what it says may be anybody's word. It takes extension lines, which other logs
// may have, and passes over them.
func Parse(signed []byte) (Checkpoint, error) {
	text, err := textOf(signed)
	if err != nil {
		return Checkpoint{}, err
	}
	return parseText(text)
}

// textOf returns the part of a checkpoint that is signed.
func textOf(signed []byte) (string, error) {
	if len(signed) > MaxBytes {
		return "", fmt.Errorf("a checkpoint of %d bytes; it has %d at most", len(signed), MaxBytes)
	}
	end := bytes.LastIndex(signed, []byte("\n\n"))
	if end < 0 {
		return "", errors.New("this is no checkpoint: no empty line stands before its signatures")
	}
	return string(signed[:end+1]), nil
}

func parseText(text string) (Checkpoint, error) {
	lines := strings.SplitN(text, "\n", 4)
	if len(lines) < 4 || lines[0] == "" {
		return Checkpoint{}, errors.New("this is no checkpoint: it needs lines with origin, size and root hash")
	}
	c := Checkpoint{Origin: lines[0]}
	var err error
	if c.N, err = parseNumber(lines[1]); err != nil {
		return Checkpoint{}, fmt.Errorf("size of the checkpoint: %w", err)
	}
	if c.Hash, err = parseHash(lines[2]); err != nil {
		return Checkpoint{}, fmt.Errorf("root hash of the checkpoint: %w", err)
	}
	if extension := lines[3]; strings.HasPrefix(extension, "\n") || strings.Contains(extension, "\n\n") {
		return Checkpoint{}, errors.New("this is no checkpoint: it has an empty line in its text")
	}
	return c, nil
}

// decode64 reads base64 that is written in the one way that the formats allow.
func decode64(s string) ([]byte, bool) {
	b, err := base64.StdEncoding.DecodeString(s)
	return b, err == nil && base64.StdEncoding.EncodeToString(b) == s
}

// parseHash reads the base64 of a hash.
func parseHash(s string) (tlog.Hash, error) {
	b, ok := decode64(s)
	if !ok || len(b) != tlog.HashSize {
		return tlog.Hash{}, fmt.Errorf("%.60q is not the base64 of 32 bytes", s)
	}
	return tlog.Hash(b), nil
}

// parseNumber reads a decimal number that is written in the one way that the formats allow.
func parseNumber(s string) (int64, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 || strconv.FormatInt(n, 10) != s {
		return 0, fmt.Errorf("%.40q is no decimal number from 0 to 2^63-1 without leading zeros", s)
	}
	return n, nil
}

// Open reads a checkpoint that one of the keys signed in the name of its log. A signature that claims to be of one of the keys and is not
// makes it invalid; signatures of other keys count for nothing.
func Open(signed []byte, keys ...note.Verifier) (Checkpoint, error) {
	c, by, err := open(signed, keys)
	if err != nil {
		return Checkpoint{}, err
	}
	return c, c.signedBy(keys, by)
}

// signerID is a key as a signature line names it.
type signerID struct {
	name string
	id   uint32
}

// open returns a checkpoint and whose signatures on it are good, of those keys.
func open(signed []byte, keys []note.Verifier) (Checkpoint, map[signerID]bool, error) {
	c, err := Parse(signed)
	if err != nil {
		return Checkpoint{}, nil, err
	}
	by := map[signerID]bool{}
	n, err := note.Open(signed, note.VerifierList(keys...))
	if _, unsigned := errors.AsType[*note.UnverifiedNoteError](err); unsigned {
		return c, by, nil
	}
	if err != nil {
		return Checkpoint{}, nil, fmt.Errorf("checkpoint of %q: %w", c.Origin, err)
	}
	for _, s := range n.Sigs {
		by[signerID{s.Name, s.Hash}] = true
	}
	return c, by, nil
}

// signedBy returns nil if one of the keys signed that has the name of the log: no log speaks for another.
func (c Checkpoint) signedBy(keys []note.Verifier, by map[signerID]bool) error {
	for _, k := range keys {
		if k.Name() == c.Origin && by[signerID{k.Name(), k.KeyHash()}] {
			return nil
		}
	}
	return &UnsignedError{Origin: c.Origin}
}

// UnsignedError says that no known key of its log signed a checkpoint.
type UnsignedError struct{ Origin string }

func (e *UnsignedError) Error() string {
	return fmt.Sprintf("no known key of the log %q signed this checkpoint", e.Origin)
}
