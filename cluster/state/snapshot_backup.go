package state

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// The plaintext of a backup, which package backupfile encrypts, is a sequence of
//
//	uint32 big-endian length || [table number, record]
//
// Table number 0 marks metadata: a backupHeader first and a backupTrailer last. Records are in snapshot order, so their
// digest equals the state digest. Unlike a snapshot, a backup is not bound to a cluster.
const (
	backupFormat = 1
	// maxBackupRecord is the maximum size of one record in bytes. It bounds the memory that a reader allocates; real
	// records are far smaller.
	maxBackupRecord = 1 << 20
	tableNone       = 0
)

type backupHeader struct {
	Format  uint64 `cbor:"1,keyasint"`
	Cluster string `cbor:"2,keyasint"`
	Index   uint64 `cbor:"3,keyasint"`
	Term    uint64 `cbor:"4,keyasint"`
}

type backupTrailer struct {
	Count  uint64   `cbor:"1,keyasint"` // number of records
	Digest [32]byte `cbor:"2,keyasint"` // state digest
}

// Backup is an immutable copy of the state at one log index, either ready to be written or read from a backup.
type Backup struct {
	Cluster string // ID of the source cluster
	Index   uint64 // last applied log index
	Term    uint64 // term of the entry at Index
	Digest  [32]byte
	Records uint64

	view  *View
	names nameFilter // see LimitNames
	// checkValues replaces the check values of master key generations, by generation number; see SetCheckValues.
	checkValues map[uint32]entity.KeyCheckValues
}

// SetCheckValues sets the key check values with which each activated master key generation is restored. A backup that
// moves to another HSM needs this if only one of the two HSMs has wrapping keys.
func (b *Backup) SetCheckValues(of func(*entity.MasterKey) entity.KeyCheckValues) {
	b.checkValues = map[uint32]entity.KeyCheckValues{}
	for _, m := range b.view.MasterKeys() {
		if m.ActiveAt != 0 {
			b.checkValues[m.Generation] = of(m)
		}
	}
}

// MasterKeys returns the backup's master key generations, with the check values from SetCheckValues.
func (b *Backup) MasterKeys() (list []*entity.MasterKey) {
	for _, m := range b.view.MasterKeys() {
		list = append(list, b.withCheckValues(m).(*entity.MasterKey))
	}
	return list
}

// withCheckValues returns a record of the backup, with the check values from SetCheckValues if it is a master key.
func (b *Backup) withCheckValues(record any) any {
	m, ok := record.(*entity.MasterKey)
	if !ok {
		return record
	}

	next := *m
	if check, ok := b.checkValues[m.Generation]; ok {
		next.Check = check
	}
	return &next
}

// View returns the state in the backup.
func (b *Backup) View() *View { return b.view }

// Release frees the backup's records. Afterward, it has an empty state.
func (b *Backup) Release() { b.view = NewView(New(), b.Index) }

// NewBackup prepares a backup of v. term is the term of the last applied entry. It scans the state once to compute the
// digest; Write scans it again.
func NewBackup(v *View, cluster string, term uint64) (*Backup, error) {
	b := &Backup{Cluster: cluster, Index: v.applied, Term: term, view: v}

	digest := sha256.New()
	err := v.EncodeItems(func(encoded []byte) error {
		b.Records++
		digest.Write(encoded)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: back up: %w", err)
	}

	b.Digest = [32]byte(digest.Sum(nil))
	return b, nil
}

// Write streams the backup to w, holding one encoded record in memory at a time.
func (b *Backup) Write(w io.Writer) error {
	if err := b.write(w); err != nil {
		return fmt.Errorf("cluster: write backup: %w", err)
	}
	return nil
}

func (b *Backup) write(w io.Writer) error {
	out := bufio.NewWriter(w)
	header := backupHeader{Format: backupFormat, Cluster: b.Cluster, Index: b.Index, Term: b.Term}
	if err := writeMetadata(out, header); err != nil {
		return err
	}

	if err := b.view.EncodeItems(func(encoded []byte) error { return writeLengthPrefixed(out, encoded) }); err != nil {
		return err
	}

	if err := writeMetadata(out, backupTrailer{Count: b.Records, Digest: b.Digest}); err != nil {
		return err
	}

	return out.Flush()
}

func writeMetadata(w io.Writer, v any) error {
	record, err := command.Marshal(v)
	if err != nil {
		return err
	}

	encoded, err := command.Marshal(item{Table: tableNone, Record: record})
	if err != nil {
		return err
	}

	return writeLengthPrefixed(w, encoded)
}

func writeLengthPrefixed(w io.Writer, encoded []byte) error {
	if len(encoded) > maxBackupRecord {
		return fmt.Errorf("a record of %d bytes is too long", len(encoded))
	}

	var length [4]byte
	binary.BigEndian.PutUint32(length[:], uint32(len(encoded))) //nolint:gosec // at most maxBackupRecord
	if _, err := w.Write(length[:]); err != nil {
		return err
	}

	_, err := w.Write(encoded)
	return err
}

// ReadBackup reads the output of Backup.Write into a new state. It returns an error unless the record count and digest
// match the trailer.
//
// If there are many imported keys, they are stored in a temporary file from newScratch. If newScratch is nil, they stay
// in memory.
func ReadBackup(r io.Reader, newScratch func() (Scratch, error)) (*Backup, error) {
	s, err := readBackup(r, newScratch)
	if err != nil {
		return nil, fmt.Errorf("cluster: read backup: %w", err)
	}
	return s, nil
}

func readBackup(r io.Reader, newScratch func() (Scratch, error)) (*Backup, error) {
	in := &backupReader{r: bufio.NewReader(r)}
	header, err := in.header()
	if err != nil {
		return nil, err
	}

	s := &Backup{Cluster: header.Cluster, Index: header.Index, Term: header.Term}
	db := New()
	txn := db.Txn(true)
	defer txn.Abort()

	flushCounts := batchCounts(txn)
	legacy := &spillWriter{newScratch: newScratch, loader: NewLoader(txn)}
	trailer, err := in.records(func(encoded []byte, i item) error {
		if i.Table == legacyTableNumber && newScratch != nil {
			return legacy.add(encoded)
		}

		if err := legacy.finish(); err != nil {
			return err
		}
		return putItemUnchecked(txn, i) // see the second digest below
	})
	if err == nil {
		err = legacy.finish()
	}
	if err != nil {
		return nil, err
	}

	flushCounts()
	txn.Commit()
	s.Records, s.Digest = trailer.Count, trailer.Digest
	s.view = NewView(db, header.Index)

	// The trailer check covered the bytes that were read. Compute the digest again from the loaded tables, which
	// differs if records were duplicated, out of order or not canonically encoded.
	now := s.view.Digest()
	if err := s.view.DiskKeyError(); err != nil {
		return nil, err
	}
	if now != s.Digest {
		return nil, fmt.Errorf("%w, or their encoding is not deterministic CBOR", errOrder)
	}
	return s, nil
}

type backupReader struct {
	r      *bufio.Reader
	number uint64
}

func (b *backupReader) header() (backupHeader, error) {
	var h backupHeader
	_, i, err := b.next()
	if err != nil {
		return h, err
	}
	if i.Table != tableNone {
		return h, errors.New("the header is missing")
	}

	if err := command.Unmarshal(i.Record, &h); err != nil {
		return h, fmt.Errorf("header: %w", err)
	}
	if h.Format != backupFormat {
		return h, fmt.Errorf("unsupported record format %d; use the version that created the backup, or a newer one", h.Format)
	}
	return h, nil
}

// records visits the records that follow the header. It returns the trailer once it has verified that against them, and
// has read to the end.
func (b *backupReader) records(visit func(encoded []byte, i item) error) (backupTrailer, error) {
	var trailer backupTrailer
	digest := sha256.New()

	for count := uint64(0); ; count++ {
		encoded, i, err := b.next()
		if err != nil {
			return trailer, err
		}

		if i.Table == tableNone {
			if err := command.Unmarshal(i.Record, &trailer); err != nil {
				return trailer, fmt.Errorf("trailer: %w", err)
			}
			if trailer.Count != count || !bytes.Equal(trailer.Digest[:], digest.Sum(nil)) {
				return trailer, fmt.Errorf("the content (%d records) does not match the trailer (%d records)", count, trailer.Count)
			}
			return trailer, b.expectEOF()
		}

		if err := visit(encoded, i); err != nil {
			return trailer, fmt.Errorf("record %d: %w", count, err)
		}
		digest.Write(encoded)
	}
}

// next returns the next item and its encoding.
func (b *backupReader) next() ([]byte, item, error) {
	var i item
	var length [4]byte
	if _, err := io.ReadFull(b.r, length[:]); err != nil {
		return nil, i, b.truncated(err)
	}

	n := binary.BigEndian.Uint32(length[:])
	if n == 0 || n > maxBackupRecord {
		return nil, i, fmt.Errorf("item %d has the invalid length %d", b.number, n)
	}

	encoded := make([]byte, n)
	if _, err := io.ReadFull(b.r, encoded); err != nil {
		return nil, i, b.truncated(err)
	}
	if err := command.Unmarshal(encoded, &i); err != nil {
		return nil, i, fmt.Errorf("item %d: %w", b.number, err)
	}

	b.number++
	return encoded, i, nil
}

func (b *backupReader) truncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("truncated in item %d: %w", b.number, io.ErrUnexpectedEOF)
	}
	return err
}

// expectEOF reads to the end of the underlying reader, which may verify the backup's integrity only at that point.
func (b *backupReader) expectEOF() error {
	switch _, err := b.r.ReadByte(); {
	case err == nil:
		return errors.New("unexpected data after the last record")
	case errors.Is(err, io.EOF):
		return nil
	default:
		return err
	}
}
