package audit

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/sys/atomicfile"
)

const (
	// statementName is the file that holds the signed retention statement.
	statementName = "audit-statement"
	// slotBytes is the space for one statement in the statement file. The file has two slots, which are written
	// alternately so that one survives a power failure. Both are preallocated so that a statement can be written on a
	// full disk.
	slotBytes = 8 << 10

	// maxSequence is far above any real sequence number and far enough below the uint64 limit to rule out overflow.
	maxSequence = 1 << 62

	statementFormat    = "cryptoserve-audit"
	statementSignature = `,"signature":"`
)

// Statement is a node's signed retention statement. It attests to two facts that the hash chain cannot prove: which
// records the retention policy removed from the start of the log, and how far the log extended. This makes it possible
// to detect records that were deleted from either end of the log.
type Statement struct {
	Version  int       `json:"v"`
	Format   string    `json:"statement"`
	Node     string    `json:"node"`
	Revision uint64    `json:"revision"` // incremented for each new statement
	Time     time.Time `json:"time"`
	// Closed is the end of the last closed segment.
	Closed Mark `json:"closed"`
	// Removed summarizes the records removed by the retention policy. It is nil if there are none.
	Removed *Removal `json:"removed,omitempty"`
	// Key is the node's public key, as a DER SubjectPublicKeyInfo.
	Key []byte `json:"key"`
}

// Mark is a position in the hash chain: a record's sequence number and the hash of its line. The zero Mark is the start
// of the log.
type Mark struct {
	Sequence uint64 `json:"sequence"`
	Hash     Hash   `json:"hash"`
}

// Removal attests that the retention policy removed all records up to and including Mark.
type Removal struct {
	Mark
	// Missing is the number of records up to Mark that were already absent when the retention policy reached them.
	Missing uint64 `json:"missing,omitempty"`
	// From and To are the earliest and latest timestamps of the removed records.
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	At   time.Time `json:"at"`   // time of the most recent removal
	By   string    `json:"by"`   // the actor that removed the records
	Rule string    `json:"rule"` // the retention setting that applied
	// Tree holds the roots of the complete subtrees of the Merkle tree (RFC 6962 section 2.1) over the removed records,
	// largest first. The leaves are the line hashes. Tree is empty if any records were missing.
	Tree []Hash `json:"tree,omitempty"`
}

// Hash is a SHA-256 hash that is marshaled as lowercase hex.
type Hash [HashBytes]byte

// MarshalText implements encoding.TextMarshaler.
func (h Hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Hash) UnmarshalText(text []byte) error {
	if len(text) != hashHex {
		return fmt.Errorf("invalid hash length of %d hex digits", len(text))
	}
	_, err := hex.Decode(h[:], text)
	return err
}

// firstPos returns the chain position that follows the removed records.
func (s *Statement) firstPos() chainPos {
	if s == nil || s.Removed == nil {
		return chainPos{next: 1}
	}
	return chainPos{next: s.Removed.Sequence + 1, prev: s.Removed.Hash}
}

// Fingerprint returns the hex SHA-256 of the signing key, as shown in the cluster's member list.
func (s *Statement) Fingerprint() string {
	sum := sha256.Sum256(s.Key)
	return hex.EncodeToString(sum[:])
}

// text formats the statement for a verification report.
func (s *Statement) text() string {
	if s == nil {
		return ""
	}
	var b strings.Builder
	if r := s.Removed; r != nil {
		fmt.Fprintf(&b, "removed:  records 1 to %d, dated %s to %s, by the %s under rule %q; last removal at %s\n", r.Sequence,
			r.From.Format(time.RFC3339), r.To.Format(time.RFC3339), r.By, r.Rule, r.At.Format(time.RFC3339))
		if r.Missing > 0 {
			fmt.Fprintf(&b, "          %d of these records were already missing\n", r.Missing)
		}
	}
	fmt.Fprintf(&b, "signed:   by the node key with SHA-256 %s; compare it with 'cryptoserve cluster members --output json'\n", s.Fingerprint())
	return b.String()
}

// sign returns the signed encoding of the statement. The signature is ECDSA (FIPS 186-5) over the SHA-256 of all bytes
// that precede the signature member.
func (s *Statement) sign(key crypto.Signer) ([]byte, error) {
	var err error
	if s.Key, err = x509.MarshalPKIXPublicKey(key.Public()); err != nil {
		return nil, err
	}
	b, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	b = b[:len(b)-1]
	sum := sha256.Sum256(b)
	signature, err := key.Sign(rand.Reader, sum[:], crypto.SHA256)
	if err != nil {
		return nil, fmt.Errorf("failed to sign the retention statement with the node's key: %w", err)
	}
	b = append(b, statementSignature...)
	b = hex.AppendEncode(b, signature)
	if b = append(b, `"}`...); len(b) >= slotBytes {
		return nil, fmt.Errorf("the retention statement is too large (%d bytes)", len(b))
	}
	return b, nil
}

// parseStatement parses the output of sign and verifies the signature with the embedded key.
func parseStatement(b []byte) (*Statement, error) {
	i := bytes.LastIndex(b, []byte(statementSignature))
	if i < 0 {
		return nil, errors.New("the retention statement has no signature")
	}
	d := json.NewDecoder(bytes.NewReader(append(bytes.Clone(b[:i]), '}')))
	d.DisallowUnknownFields()
	s := &Statement{}
	if err := d.Decode(s); err != nil {
		return nil, err
	}
	if s.Version != 1 || s.Format != statementFormat || !validNode(s.Node) {
		return nil, fmt.Errorf("not a version 1 audit retention statement; a newer release may have written it")
	}
	if max(s.Revision, s.Closed.Sequence, s.firstPos().next) > maxSequence {
		return nil, errors.New("the retention statement's revision or sequence number is out of range")
	}
	text, ok := bytes.CutSuffix(b[i+len(statementSignature):], []byte(`"}`))
	signature, err := hex.DecodeString(string(text))
	if err != nil || !ok {
		return nil, errors.New("the retention statement's signature is malformed")
	}
	key, err := x509.ParsePKIXPublicKey(s.Key)
	if err != nil {
		return nil, fmt.Errorf("failed to parse the retention statement's public key: %w", err)
	}
	sum := sha256.Sum256(b[:i])
	if key, ok := key.(*ecdsa.PublicKey); !ok || !ecdsa.VerifyASN1(key, sum[:], signature) {
		return nil, errors.New("the retention statement was modified: its signature is invalid")
	}
	return s, nil
}

// foreignKeyError means that a statement was signed by a key other than the node's.
type foreignKeyError struct{ fingerprint string }

func (e foreignKeyError) Error() string {
	return "the retention statement is signed by a different key, whose SHA-256 fingerprint is " + e.fingerprint
}

// readStatement returns the latest statement in a file, considering only statements signed by the given key. A nil key
// accepts any signer. It returns nil if the file does not exist, and a damagedError if the file holds only invalid
// statements. If either of the file's two statements is signed by a different key, it returns a foreignKeyError in
// addition to the result.
func readStatement(path string, key []byte) (*Statement, error) {
	b, err := os.ReadFile(path) // #nosec G304 -- in the configured directory
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var newest *Statement
	var problems []error
	var foreign error
	for slot := range bytes.SplitSeq(b, []byte{'\n'}) {
		slot = bytes.Trim(slot, " \x00")
		if len(slot) == 0 {
			continue
		}
		s, err := parseStatement(slot)
		switch {
		case err != nil:
			problems = append(problems, err)
		case key != nil && !bytes.Equal(s.Key, key):
			foreign = foreignKeyError{s.Fingerprint()}
		case newest == nil || s.Revision > newest.Revision:
			newest = s
		}
	}
	if foreign != nil {
		return newest, fmt.Errorf("%s: %w", filepath.Base(path), foreign)
	}
	if newest == nil && len(problems) > 0 {
		return nil, damagedError{fmt.Errorf("%s: %w", filepath.Base(path), errors.Join(problems...))}
	}
	return newest, nil
}

// statementPaths returns the paths of all copies of the node's statement.
func (l *Log) statementPaths() []string {
	list := []string{filepath.Join(l.cfg.Dir, statementName)}
	if l.cfg.StatementCopy != "" {
		list = append(list, l.cfg.StatementCopy)
	}
	return list
}

// latestStatement returns the latest statement that names this node, regardless of the signing key, or nil if there is
// none.
func (l *Log) latestStatement() (*Statement, error) {
	var newest *Statement
	var errs []error
	for _, path := range l.statementPaths() {
		s, err := readStatement(path, nil)
		errs = append(errs, err)
		if s != nil && s.Node == l.cfg.Node && (newest == nil || s.Revision > newest.Revision) {
			newest = s
		}
	}
	if newest != nil {
		return newest, nil
	}
	return nil, errors.Join(errs...)
}

// Removed returns the summary of the records removed by the retention policy, or nil if there are none.
func (l *Log) Removed() *Removal {
	if s, err := l.latestStatement(); err == nil && s != nil {
		return s.Removed
	}
	return nil
}

// writeStatement durably writes a signed statement. The file holds two statements, and the older one is overwritten.
func writeStatement(path string, revision uint64, signed []byte) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600) // #nosec G304 -- as above
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.Size() < 2*slotBytes {
		// Allocate both slots on first use.
		if _, err = f.WriteAt(bytes.Repeat([]byte{'\n'}, 2*slotBytes), 0); err == nil {
			err = errors.Join(f.Sync(), atomicfile.SyncDir(filepath.Dir(path)))
		}
	}
	if err == nil {
		slot := append(bytes.Clone(signed), bytes.Repeat([]byte{' '}, slotBytes-len(signed))...)
		slot[slotBytes-1] = '\n'
		_, err = f.WriteAt(slot, int64(revision%2)*slotBytes)
	}
	if err == nil {
		err = datasync(f)
	}
	return errors.Join(err, f.Close())
}

// compactTree is an RFC 6962 Merkle tree that keeps only the roots of its complete subtrees.
type compactTree struct {
	size  uint64
	peaks []Hash
}

func (t *compactTree) add(leaf [HashBytes]byte) {
	h := tlog.RecordHash(leaf[:])
	for n := t.size; n&1 == 1; n >>= 1 {
		last := len(t.peaks) - 1
		h = tlog.NodeHash(tlog.Hash(t.peaks[last]), h)
		t.peaks = t.peaks[:last]
	}
	t.peaks = append(t.peaks, Hash(h))
	t.size++
}
