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

// highWaterMark is the high-water mark of the log, in a file of its own: magic(8) || index(8) || HMAC(32). It holds the index of
// the newest entry that was durable in the log when the mark was written, so the log must reach at least that far. bbolt
// has no checksum over its pages: without the mark, a log whose newest entries became unreachable looks like a log that
// never had them.
//
// Raising the mark is one write to the page cache and is not synced, but for the first group in the tail: after a power cut it may be
// lower than the log, which is harmless; it is never higher. Lowering it is synced before the entries go.
type highWaterMark struct {
	file *os.File
	keys *Keys
	name string
}

// The other marks have the same form. They are hints: one that is missing or damaged begins anew, and a power cut may leave it lower.
const (
	// appliedFile holds up to where the state machine has applied the log: what is before is committed, and no leader may take it back.
	appliedFile = "applied"
	// externalMarkFile stands outside of the directory and says what the log had reached. A directory that was put back ends before.
	externalMarkFile = "raft.mark"
)

// createMark makes the file, whole or not at all.
func createMark(dir, name string, keys *Keys, index uint64) error {
	path := filepath.Join(dir, name)
	return atomicfile.Write(path, keys.encodeMark(name, index), atomicfile.Options{TempPath: path + newSuffix})
}

// openMark returns the mark and its index. ok is false when the file is not as this key wrote it.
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

// openOptionalMark opens a mark that may be missing or damaged, and then is 0.
func openOptionalMark(dir, name string, keys *Keys) (m *highWaterMark, index uint64, err error) {
	m, index, _, err = openMark(dir, name, keys)
	if errors.Is(err, os.ErrNotExist) {
		if err = createMark(dir, name, keys, 0); err == nil {
			m, index, _, err = openMark(dir, name, keys)
		}
	}
	if err != nil {
		return nil, 0, fmt.Errorf("the mark %s of the log: %w", name, err)
	}
	return m, index, nil
}

// encodeMark returns the content of the mark file with this name.
func (k *Keys) encodeMark(name string, index uint64) []byte {
	return append([]byte(markMagic), k.appendMAC(name, binary.BigEndian.AppendUint64(nil, index))...)
}

func (m *highWaterMark) set(index uint64) error {
	if _, err := m.file.WriteAt(m.keys.encodeMark(m.name, index), 0); err != nil {
		return fmt.Errorf("write the high-water mark of the log: %w", err)
	}
	return nil
}

// setSynced sets the mark durably.
func (m *highWaterMark) setSynced(index uint64) error {
	if err := m.set(index); err != nil {
		return err
	}
	if err := m.file.Sync(); err != nil {
		return fmt.Errorf("sync the high-water mark of the log: %w", err)
	}
	return nil
}

func (m *highWaterMark) close() error { return errors.Join(m.file.Sync(), m.file.Close()) }
