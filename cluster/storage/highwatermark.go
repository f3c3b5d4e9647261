package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"cryptoserve/engine/sys/atomicfile"
)

const (
	markFile  = "mark"
	markMagic = "csmark\x00\x01"
	markBytes = len(markMagic) + 8 + macBytes
)

// highWaterMark is a file, magic(8) || index(8) || HMAC(32), with the index of the last entry that was durable when it
// was written. The log must reach at least that index. bbolt does not checksum its pages, so without the mark, losing
// the newest entries would be undetectable.
//
// Raising the mark is not synced, except for the first group in the WAL. After a power failure it may be lower than the
// log, which is harmless, but never higher. Lowering it is synced before the entries are deleted.
type highWaterMark struct {
	file *os.File
	keys *Keys
	name string
}

// The other marks use the same format but are only hints: a missing or damaged one restarts at 0, and a power failure
// may leave it lower.
const (
	// appliedFile holds the last applied index. Entries up to it are committed, so no leader may truncate them.
	appliedFile = "applied"
	// externalMarkFile holds the last log index and is stored outside the directory. A log that ends before it was
	// rolled back.
	externalMarkFile = "raft.mark"
)

// createMark creates a mark file atomically.
func createMark(dir, name string, keys *Keys, index uint64) error {
	path := filepath.Join(dir, name)
	return atomicfile.Write(path, keys.encodeMark(name, index), atomicfile.Options{TempPath: path + newSuffix})
}

// openMark opens a mark and returns its index. ok is false if the file is malformed or its MAC is invalid.
func openMark(dir, name string, keys *Keys) (m *highWaterMark, index uint64, ok bool, err error) {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
	if err != nil {
		return nil, 0, false, err
	}
	m = &highWaterMark{f, keys, name}
	b := make([]byte, markBytes+1)
	n, err := f.ReadAt(b, 0)
	if n != markBytes || string(b[:len(markMagic)]) != markMagic {
		if n == 0 && err != nil && !isEOF(err) {
			return nil, 0, false, errors.Join(err, f.Close())
		}
		return m, 0, false, nil
	}
	data, ok := keys.verifyMAC(name, b[len(markMagic):markBytes])
	if !ok {
		return m, 0, false, nil
	}
	return m, binary.BigEndian.Uint64(data), true, nil
}

// openOptionalMark opens a mark, treating a missing or damaged one as index 0.
func openOptionalMark(dir, name string, keys *Keys) (m *highWaterMark, index uint64, err error) {
	m, index, _, err = openMark(dir, name, keys)
	if errors.Is(err, os.ErrNotExist) {
		if err = createMark(dir, name, keys, 0); err == nil {
			m, index, _, err = openMark(dir, name, keys)
		}
	}
	if err != nil {
		return nil, 0, fmt.Errorf("open log mark %s: %w", name, err)
	}
	return m, index, nil
}

// encodeMark returns the content of the mark file with this name.
func (k *Keys) encodeMark(name string, index uint64) []byte {
	return append([]byte(markMagic), k.appendMAC(name, binary.BigEndian.AppendUint64(nil, index))...)
}

func (m *highWaterMark) set(index uint64) error {
	if _, err := m.file.WriteAt(m.keys.encodeMark(m.name, index), 0); err != nil {
		return fmt.Errorf("write the log's high-water mark: %w", err)
	}
	return nil
}

// setSynced sets the mark durably.
func (m *highWaterMark) setSynced(index uint64) error {
	if err := m.set(index); err != nil {
		return err
	}
	if err := m.file.Sync(); err != nil {
		return fmt.Errorf("sync the log's high-water mark: %w", err)
	}
	return nil
}

func (m *highWaterMark) close() error { return errors.Join(m.file.Sync(), m.file.Close()) }
