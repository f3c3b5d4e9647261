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
	// statementName is the file with what the node says about segments that are closed or removed.
	statementName = "audit-statement"
	// slotBytes is the room for one statement. Two take turns, so that one is whole after a power cut, and writing one needs no
	// space on a full disk.
	slotBytes = 8 << 10

	// maxSequence is far above every number in a log, and far below where adding to one goes wrong.
	maxSequence = 1 << 62

	statementFormat    = "cryptoserve-audit"
	statementSignature = `,"signature":"`
)

// Statement is what a node says, signed, about the part of its log that a chain cannot vouch for: what was removed by rule, and
// how far the log had come.
type Statement struct {
	Version  int       `json:"v"`
	Format   string    `json:"statement"`
	Node     string    `json:"node"`
	Revision uint64    `json:"revision"` // the newest counts
	Time     time.Time `json:"time"`
	// Closed is the end of the last segment that was full.
	Closed Mark `json:"closed"`
	// Removed is the last word of what was removed by rule, or nil.
	Removed *Removal `json:"removed,omitempty"`
	// Key is the node's public key, as DER (SubjectPublicKeyInfo).
	Key []byte `json:"key"`
}

// Mark is a place in the chain: a record, and the hash of the line that ends there. Zero is the beginning of the log.
type Mark struct {
	Sequence uint64 `json:"sequence"`
	Hash     Hash   `json:"hash"`
}

// Removal is the last word of all records up to a place: they were removed because a rule said so.
type Removal struct {
	Mark
	// Missing is how many of the records were not there when the rule came to them: somebody had removed them.
	Missing uint64 `json:"missing,omitempty"`
	// From and To are the earliest and the latest time in the records.
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	At   time.Time `json:"at"`   // when the last of them were removed
	By   string    `json:"by"`   // who removed them
	Rule string    `json:"rule"` // why
	// Tree is the Merkle tree over the records (RFC 6962 section 2.1): the hashes of its complete subtrees, the largest first. The
	// leaves are the hashes of the records' lines. It is absent when records were missing.
	Tree []Hash `json:"tree,omitempty"`
}

// Hash is a SHA-256 that is written in lower-case hex.
type Hash [HashBytes]byte

// MarshalText implements encoding.TextMarshaler.
func (h Hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Hash) UnmarshalText(text []byte) error {
	if len(text) != hashHex {
		return fmt.Errorf("a hash of %d digits", len(text))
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

// Fingerprint is the SHA-256 of the key that signed, as the cluster's list of members has it.
func (s *Statement) Fingerprint() string {
	sum := sha256.Sum256(s.Key)
	return hex.EncodeToString(sum[:])
}

// text says what the statement says, some lines long.
func (s *Statement) text() string {
	if s == nil {
		return ""
	}
	var b strings.Builder
	if r := s.Removed; r != nil {
		fmt.Fprintf(&b, "removed:  records 1 to %d, of %s to %s, by the %s, by the rule %q; the last of them at %s\n", r.Sequence,
			r.From.Format(time.RFC3339), r.To.Format(time.RFC3339), r.By, r.Rule, r.At.Format(time.RFC3339))
		if r.Missing > 0 {
			fmt.Fprintf(&b, "          %d of them were missing before\n", r.Missing)
		}
	}
	fmt.Fprintf(&b, "signed:   by the node key with SHA-256 %s; compare it with 'cryptoserve cluster members --output json'\n", s.Fingerprint())
	return b.String()
}

// sign returns the statement as it stands in the file. The signature is ECDSA (FIPS 186-5) over the SHA-256 of what stands before it.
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
		return nil, fmt.Errorf("sign with the node's key: %w", err)
	}
	b = append(b, statementSignature...)
	b = hex.AppendEncode(b, signature)
	if b = append(b, `"}`...); len(b) >= slotBytes {
		return nil, fmt.Errorf("a statement of %d bytes", len(b))
	}
	return b, nil
}

// parseStatement reads what sign wrote.
func parseStatement(b []byte) (*Statement, error) {
	i := bytes.LastIndex(b, []byte(statementSignature))
	if i < 0 {
		return nil, errors.New("it has no signature")
	}
	d := json.NewDecoder(bytes.NewReader(append(bytes.Clone(b[:i]), '}')))
	d.DisallowUnknownFields()
	s := &Statement{}
	if err := d.Decode(s); err != nil {
		return nil, err
	}
	if s.Version != 1 || s.Format != statementFormat || !validNode(s.Node) {
		return nil, fmt.Errorf("it is no statement of version 1 about an audit log, or a newer program wrote it")
	}
	if max(s.Revision, s.Closed.Sequence, s.firstPos().next) > maxSequence {
		return nil, errors.New("it has a number that no log reaches")
	}
	text, ok := bytes.CutSuffix(b[i+len(statementSignature):], []byte(`"}`))
	signature, err := hex.DecodeString(string(text))
	if err != nil || !ok {
		return nil, errors.New("its signature is not readable")
	}
	key, err := x509.ParsePKIXPublicKey(s.Key)
	if err != nil {
		return nil, fmt.Errorf("its key: %w", err)
	}
	sum := sha256.Sum256(b[:i])
	if key, ok := key.(*ecdsa.PublicKey); !ok || !ecdsa.VerifyASN1(key, sum[:], signature) {
		return nil, errors.New("its signature is wrong: it was changed")
	}
	return s, nil
}

// foreignKeyError says that a statement was signed by another key than the node's.
type foreignKeyError struct{ fingerprint string }

func (e foreignKeyError) Error() string {
	return "it is signed by the key with SHA-256 " + e.fingerprint
}

// readStatement returns the newest statement in a file that was signed by a key, or by any when that is nil; nil when there is no file.
// When no statement in it is good the error says why, and a statement of another key is always a foreignKeyError.
func readStatement(path string, key []byte) (*Statement, error) {
	b, err := os.ReadFile(path) // #nosec G304 -- in the configured folder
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

// statementPaths returns where the node's statement is kept.
func (l *Log) statementPaths() []string {
	list := []string{filepath.Join(l.cfg.Dir, statementName)}
	if l.cfg.StatementCopy != "" {
		list = append(list, l.cfg.StatementCopy)
	}
	return list
}

// latestStatement returns the newest statement in the name of this node, whatever key signed it, or nil when there is none.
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

// Removed returns the last word of the records that a rule removed, or nil.
func (l *Log) Removed() *Removal {
	if s, err := l.latestStatement(); err == nil && s != nil {
		return s.Removed
	}
	return nil
}

// writeStatement puts a signed statement in the place of the one before the last, durably.
func writeStatement(path string, revision uint64, signed []byte) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600) // #nosec G304 -- as above
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.Size() < 2*slotBytes {
		// Both slots get their room at the first time.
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
