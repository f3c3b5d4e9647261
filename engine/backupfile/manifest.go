package backupfile

import (
	"bytes"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"cryptoserve/engine/format/lp"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/sensitive"
)

// Format is the backup file format version. It is the only version that this package reads or writes.
const Format = 1

const (
	magic         = "cryptoserve-backup/"
	maxManifest   = 256 << 10 // bytes; enough for 100 master keys in Manifest.Recovery
	maxFirstLine  = len(magic) + 20
	checkBytes    = 8
	trailerBytes  = 8 + sha256.Size
	labelManifest = "cryptoserve/backup-manifest/1"
	labelBody     = "cryptoserve/backup/1"
	labelCheck    = "cryptoserve/backup-check/1"
)

var (
	// ErrDamaged means that a file was modified, truncated, extended or assembled from other backups.
	ErrDamaged = errors.New("the backup is damaged")
	// ErrWrongKey means that a backup was encrypted under a different master key.
	ErrWrongKey = errors.New("the backup was encrypted under a different master key")
	// ErrNewer means that a file uses the format of a newer release.
	ErrNewer = errors.New("the backup was created by a newer version")
	// ErrNotBackup means that a file does not start with a backup header.
	ErrNotBackup = errors.New("the file is not a backup")
)

// Hex is a byte slice that is marshaled as a hexadecimal string.
type Hex []byte

// MarshalText encodes h as lowercase hexadecimal.
func (h Hex) MarshalText() ([]byte, error) { return []byte(hex.EncodeToString(h)), nil }

// UnmarshalText decodes a hexadecimal string.
func (h *Hex) UnmarshalText(text []byte) (err error) {
	*h, err = hex.DecodeString(string(text))
	return err
}

func (h Hex) String() string { return hex.EncodeToString(h) }

// Blob is a named piece of recovery data in the manifest, where it can be read without the backup key. An example is a
// master key wrapped under the key custodians' recovery key.
type Blob struct {
	Name string `json:"name"`
	Data []byte `json:"data"`
}

// Manifest describes the contents of a backup. All fields except Bytes, SHA256 and Authentic are stored unencrypted in
// the file.
type Manifest struct {
	Format    int       `json:"format"`
	ID        string    `json:"id"`         // see NewID
	Cluster   string    `json:"cluster_id"` // the cluster that created the backup
	Node      string    `json:"node_id"`
	CreatedAt time.Time `json:"created_at"` // UTC, whole milliseconds
	// Index and Term identify the last Raft log entry applied to the state. They order the backups of one cluster.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// StateDigest is the SHA-256 digest of all records in the replicated state, the same digest that nodes compare with
	// each other. Records is the number of those records.
	StateDigest Hex    `json:"state_digest"`
	Records     uint64 `json:"records"`
	// MasterKCV is the key check value of the cluster's first master key (generation 1). KeyCheck is the check value of
	// the key that encrypts the backup, and is set by Write. Both are 8 bytes.
	MasterKCV Hex `json:"master_kcv"`
	KeyCheck  Hex `json:"key_check"`
	// LaterKCV is set if the backup is encrypted under a master key that was created by a rotation. It holds that
	// master key's check value.
	LaterKCV Hex `json:"later_master_kcv,omitempty"`
	// Program is the software version that created the backup. Commands is the cluster protocol version required to
	// restore it.
	Program  string `json:"program_version"`
	Commands uint32 `json:"command_version"`
	Recovery []Blob `json:"recovery,omitempty"`
	// Triggered marks an automatic backup outside the schedule. The retention policy counts such backups separately.
	//
	// RestoredFrom lists the backups from which this cluster and its predecessors were rebuilt. TimesForced counts how
	// often an operator forced a new cluster after quorum loss.
	Triggered    bool     `json:"triggered,omitempty"`
	RestoredFrom []string `json:"restored_from,omitempty"`
	TimesForced  uint32   `json:"times_forced,omitempty"`

	// Drill marks the backup of a recovery drill.
	Drill bool `json:"drill,omitempty"`

	// ReferenceTime is the node's reference time, if its system clock was over a day behind that. It replaces CreatedAt
	// for retention only.
	ReferenceTime time.Time `json:"reference_time,omitzero"`

	// Bytes and SHA256 are the size and hash of the file without its trailer. They are set once the file has been
	// completely written or read.
	Bytes  int64 `json:"-"`
	SHA256 Hex   `json:"-"`
	// Authentic reports whether the manifest was authenticated with the backup key. If it is false, the other fields
	// are untrusted.
	Authentic bool `json:"-"`
}

// SealedUnder returns the check value of the master key that an HSM must hold to decrypt the backup.
func (m *Manifest) SealedUnder() Hex {
	if len(m.LaterKCV) > 0 {
		return m.LaterKCV
	}
	return m.MasterKCV
}

// FileBytes returns the total size of the backup file, including the trailer.
func (m *Manifest) FileBytes() int64 { return m.Bytes + trailerBytes }

var (
	idPattern      = regexp.MustCompile(`^backup_[0-9]{8}t[0-9]{6}z_[0-9a-f]{16}$`)
	wordPattern    = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._:+-]{0,127}$`)
	versionPattern = regexp.MustCompile(`^[ -~]{1,128}$`)
	programPattern = regexp.MustCompile(`"program_version": "([ !#-~]{1,128})"`)
)

const idTime = "20060102t150405z"

// NewID returns a backup ID of the form backup_<UTC time>_<16 hex digits>. IDs sort by time.
func NewID(now time.Time, random [8]byte) string {
	return "backup_" + now.UTC().Format(idTime) + "_" + hex.EncodeToString(random[:])
}

// ValidID reports whether id is a well-formed backup ID.
func ValidID(id string) bool { return idPattern.MatchString(id) }

// Extension is the file name extension of backups.
const Extension = ".csbackup"

// FileName returns the name of a backup in a target.
func FileName(id string) string { return id + Extension }

// IDOf returns the backup ID in a name produced by FileName, or "" for any other name.
func IDOf(name string) string {
	id, ok := strings.CutSuffix(name, Extension)
	if !ok || !ValidID(id) {
		return ""
	}
	return id
}

// validate rejects a manifest with missing or malformed fields.
func (m *Manifest) validate() error {
	switch {
	case m.Format != Format:
		return fmt.Errorf("format is %d, expected %d", m.Format, Format)
	case !ValidID(m.ID):
		return errors.New("the backup ID does not have the form backup_<time>_<16 hex>")
	case !wordPattern.MatchString(m.Cluster) || !wordPattern.MatchString(m.Node) || !versionPattern.MatchString(m.Program):
		return errors.New("the cluster ID, node ID or software version is missing or contains invalid characters")
	case m.CreatedAt.IsZero() || m.CreatedAt.Location() != time.UTC || !m.CreatedAt.Equal(m.CreatedAt.Truncate(time.Millisecond)):
		return errors.New("the creation time is missing, not in UTC or not in whole milliseconds")
	case m.Index == 0 || m.Term == 0 || m.Commands == 0:
		return errors.New("the Raft index, Raft term or cluster protocol version is 0")
	case len(m.StateDigest) != sha256.Size || len(m.MasterKCV) != checkBytes || len(m.KeyCheck) != checkBytes:
		return errors.New("a digest or check value has the wrong length")
	case len(m.LaterKCV) != 0 && len(m.LaterKCV) != checkBytes:
		return errors.New("the master key check value has the wrong length")
	}
	for _, b := range m.Recovery {
		if !wordPattern.MatchString(b.Name) || len(b.Data) == 0 {
			return errors.New("a recovery entry has no name or no data")
		}
	}
	return nil
}

// encode returns the start of a backup file: the first line followed by the manifest as JSON. Each manifest has exactly
// one encoding.
func (m *Manifest) encode() ([]byte, error) {
	if err := m.validate(); err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, err
	}
	if len(text)+1 > maxManifest {
		return nil, fmt.Errorf("the manifest has %d bytes, which exceeds the limit of %d", len(text)+1, maxManifest)
	}
	head := fmt.Appendf(nil, "%s%d %d\n", magic, Format, len(text)+1)
	return append(append(head, text...), '\n'), nil
}

// ReadManifest reads the manifest at the start of a backup file. It needs no key, so the result is unauthenticated:
// anyone who can write the file can forge it. It returns ErrNotBackup, ErrNewer, ErrDamaged or an error from r.
func ReadManifest(r io.Reader) (Manifest, error) {
	m, _, err := readHead(r)
	if err != nil {
		return Manifest{}, &ReadError{"read manifest", err}
	}
	return m, nil
}

func readHead(r io.Reader) (m Manifest, head []byte, err error) {
	format, length, line, err := readFirstLine(r)
	if err != nil {
		return m, nil, err
	}
	head = make([]byte, len(line)+length)
	copy(head, line)
	text := head[len(line):]
	n, err := io.ReadFull(r, text)
	if format != Format {
		return m, nil, newerFormatError(format, text[:n])
	}
	if err != nil {
		return m, nil, readError("the manifest", err)
	}
	if err := json.Unmarshal(text, &m); err != nil {
		return Manifest{}, nil, damaged("the manifest cannot be parsed")
	}
	// Each manifest has exactly one valid encoding, so if encoding it again gives different bytes, the file was
	// modified.
	again, err := m.encode()
	if err != nil {
		return Manifest{}, nil, damaged("invalid manifest: " + err.Error())
	}
	if !bytes.Equal(again, head) {
		return Manifest{}, nil, damaged("the manifest is not canonically encoded")
	}
	return m, head, nil
}

// readFirstLine reads the first line of the file, which starts the same way in every format version.
func readFirstLine(r io.Reader) (format, length int, line []byte, err error) {
	b := make([]byte, 1)
	for len(line) == 0 || line[len(line)-1] != '\n' {
		if _, err := io.ReadFull(r, b); err != nil {
			return 0, 0, nil, firstLineError(line, err)
		}
		line = append(line, b[0])
		if n := min(len(line), len(magic)); string(line[:n]) != magic[:n] || len(line) > maxFirstLine {
			return 0, 0, nil, ErrNotBackup
		}
	}
	first, rest, _ := strings.Cut(string(line[len(magic):len(line)-1]), " ")
	format, err = strconv.Atoi(first)
	if err != nil || format < 1 || strconv.Itoa(format) != first {
		return 0, 0, nil, damaged("invalid format version in the first line")
	}
	length, err = strconv.Atoi(rest)
	switch {
	case format != Format: // a newer format may define the rest of the line differently
		return format, maxManifest, line, nil
	case err != nil || length < 1 || length > maxManifest || strconv.Itoa(length) != rest:
		return 0, 0, nil, damaged("invalid manifest length in the first line")
	}
	return format, length, line, nil
}

// firstLineError distinguishes a read error, an empty file and a truncated file.
func firstLineError(line []byte, err error) error {
	switch {
	case !isEnd(err):
		return err
	case len(line) == 0:
		return fmt.Errorf("%w: the file is empty", ErrNotBackup)
	}
	return readError("the first line", err)
}

func newerFormatError(format int, text []byte) error {
	program := "the version that created it"
	if found := programPattern.FindSubmatch(text); found != nil {
		program = "cryptoserved " + string(found[1])
	}
	return fmt.Errorf("%w: it uses format %d, but this version reads only format %d; use %s or later", ErrNewer, format, Format, program)
}

// sealKey converts key to a seal.Key and computes its check value.
func sealKey(key sensitive.Bytes) (*seal.Key, Hex, error) {
	k, err := seal.New(key)
	if err != nil {
		return nil, nil, err
	}
	check, err := hkdf.Expand(sha256.New, key.Reveal(), string(lp.Append(nil, labelCheck)), checkBytes)
	return k, check, err
}

func manifestData(head []byte) []byte { return append(lp.Append(nil, labelManifest), head...) }

func bodyData(head, sealed []byte) []byte {
	h := sha256.New()
	h.Write(head)
	h.Write(sealed)
	return h.Sum(lp.Append(nil, labelBody))
}

func damaged(how string) error {
	return fmt.Errorf("%w: %s; use another copy of the backup", ErrDamaged, how)
}

// readError converts an unexpected end of file to ErrDamaged and returns any other error unchanged.
func readError(what string, err error) error {
	if isEnd(err) {
		return damaged("the file is truncated: " + what + " is incomplete")
	}
	return err
}

func isEnd(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }
