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

// highWaterMark is a file that records the index of the last durable log entry:
//
//	magic(8) || index(8) || HMAC(32)
//
// The log must reach at least that index. bbolt does not checksum its pages, so without the mark, losing the newest
// entries would be undetectable.
//
// Raising the mark is not synced to disk, except on the first write after each WAL checkpoint. After a power failure
// the mark may therefore be behind the log, which is harmless, but never ahead of it. Lowering the mark is synced
// before the entries are deleted.
type highWaterMark struct {
	file *os.File
	keys *Keys
	name string
}

// These two files each store a log index in the format of highWaterMark, but they are only hints. A missing or damaged
// file is treated as index 0, and a power failure may leave an older index in it.
const (
	// appliedFile holds the highest applied index. Entries up to it are committed, so no leader may truncate them.
	appliedFile = "applied"
	// externalMarkFile holds the last log index and is stored outside the Raft directory. If the log ends before that
	// index, the directory was rolled back to an older copy.
	externalMarkFile = "raft.mark"
)

// createMark atomically creates a file that stores a log index with a MAC; see highWaterMark.
func createMark(dir, name string, keys *Keys, index uint64) error {
	path := filepath.Join(dir, name)
	return atomicfile.Write(path, keys.encodeMark(name, index), atomicfile.Options{TempPath: path + newSuffix})
}

// openMark opens a highWaterMark file and returns the log index stored in it. ok is false if the file is malformed or
// its MAC is invalid.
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

// openOptionalMark is like openMark, but treats a missing or damaged file as log index 0.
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

// encodeMark returns the content of a highWaterMark file that has the given name and stores the given log index.
func (k *Keys) encodeMark(name string, index uint64) []byte {
	return append([]byte(markMagic), k.appendMAC(name, binary.BigEndian.AppendUint64(nil, index))...)
}

func (m *highWaterMark) set(index uint64) error {
	if _, err := m.file.WriteAt(m.keys.encodeMark(m.name, index), 0); err != nil {
		return fmt.Errorf("failed to write the log's high-water mark: %w", err)
	}
	return nil
}

// setSynced stores a log index in the file and syncs it to disk.
func (m *highWaterMark) setSynced(index uint64) error {
	if err := m.set(index); err != nil {
		return err
	}
	if err := m.file.Sync(); err != nil {
		return fmt.Errorf("failed to sync the log's high-water mark: %w", err)
	}
	return nil
}

func (m *highWaterMark) close() error { return errors.Join(m.file.Sync(), m.file.Close()) }
