package state

import (
	"fmt"
	"hash/fnv"
	"iter"
	"sort"
	"sync/atomic"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// Frames are parts of a file that can be read at any time, counted from 0. Each holds encoded records, one behind the other.
type Frames interface {
	Frame(i int) ([]byte, error)
}

// diskKeys looks up imported keys in the frames of a snapshot file. What it finds never changes, so goroutines may
// share it.
type diskKeys struct {
	*diskKeyIndex
	frames Frames
	cache  [frameCacheSize]atomic.Pointer[cachedFrame]

	onReadError func(error) // that a frame cannot be read
	readErr     atomic.Pointer[error]
}

// newDiskKeys returns nil when no frame stayed in its file.
func newDiskKeys(index *diskKeyIndex, frames Frames, onReadError func(error)) *diskKeys {
	if len(index.first) == 0 {
		return nil
	}
	return &diskKeys{diskKeyIndex: index, frames: frames, onReadError: onReadError}
}

// frameCacheSize is how many frames that were read last stay in memory, each in the place of its number: callers come back to the same keys.
const frameCacheSize = 16

type cachedFrame struct {
	number  int
	encoded []byte
}

// legacyRecord is a key of an imported deployment with its place in the table.
type legacyRecord struct {
	key     string // its primary key
	record  *keys.LegacyKey
	encoded []byte // the item of the snapshot; nil for one in memory
}

func diskKeysOf(txn *memdb.Txn) *diskKeys { return first[diskKeys](txn, tableDiskKeys, indexID, "") }

// frameOf returns the number of the frame that has a primary key if there is such a record, -1 for none.
func (s *diskKeys) frameOf(key string) int {
	if key > s.last {
		return -1
	}
	return sort.Search(len(s.first), func(i int) bool { return s.first[i] > key }) - 1
}

// find returns a key, nil for none. What surely is not there costs no read.
func (s *diskKeys) find(key string) *keys.LegacyKey {
	i := s.frameOf(key)
	if i < 0 || !s.mayContain(i, key) {
		return nil
	}
	return s.findInFrame(i, key)
}

// findUniformTime is find, but reads a frame for every key.
func (s *diskKeys) findUniformTime(key string) *keys.LegacyKey {
	return s.findInFrame(max(s.frameOf(key), 0), key)
}

// mayContain reports whether a key with the same fingerprint is in a frame.
func (s *diskKeys) mayContain(i int, key string) bool {
	of := fingerprint(key)
	for all := s.fingerprints[i]; len(all) > 0; all = all[2:] {
		if uint16(all[0])<<8|uint16(all[1]) == of {
			return true
		}
	}
	return false
}

// fingerprint also stands in files: see summaryHeader.
func fingerprint(key string) uint16 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(key)) // never returns an error
	return uint16(h.Sum32())    //nolint:gosec // half of it
}

// findInFrame looks through a frame. It decodes only records with the fingerprint of the key.
func (s *diskKeys) findInFrame(i int, key string) (found *keys.LegacyKey) {
	place := &s.cache[i%frameCacheSize]
	frame := place.Load()
	if frame == nil || frame.number != i {
		encoded, err := s.frames.Frame(i)
		if err != nil {
			s.fail(err)
			return nil
		}
		frame = &cachedFrame{i, encoded}
		place.Store(frame)
	}
	of, fingerprints := fingerprint(key), s.fingerprints[i]
	for rest := frame.encoded; len(rest) > 0 && len(fingerprints) > 0; fingerprints = fingerprints[2:] {
		var one item
		next, err := command.UnmarshalFirstTrusted(rest, &one)
		if err != nil {
			s.fail(err)
			return nil
		}
		rest = next
		if uint16(fingerprints[0])<<8|uint16(fingerprints[1]) != of {
			continue
		}
		k := new(keys.LegacyKey)
		if _, err := command.UnmarshalFirstTrusted(one.Record, k); err != nil {
			s.fail(err)
			return nil
		}
		if legacyID(k.Tenant, k.KeyID) == key {
			found = k
		}
	}
	return found
}

// from iterates over the keys from one on. Nobody's shelf has none.
func (s *diskKeys) from(key string) iter.Seq[legacyRecord] {
	return func(yield func(legacyRecord) bool) {
		if s == nil {
			return
		}
		for i := max(s.frameOf(key), 0); i < len(s.first) && key <= s.last; i++ {
			for _, r := range s.read(i) {
				if r.key >= key && !yield(r) {
					return
				}
			}
		}
	}
}

// read returns the keys in a frame. When it cannot be read the state has lost them, and whoever owns it is told.
func (s *diskKeys) read(i int) []legacyRecord {
	encoded, err := s.frames.Frame(i)
	var list []legacyRecord
	if err == nil {
		list, err = decodeLegacy(encoded)
	}
	if err != nil {
		s.fail(err)
		return nil
	}
	return list
}

func (s *diskKeys) fail(why error) {
	s.readErr.Store(&why)
	s.onReadError(why)
}

// HasDiskKeys reports whether some keys of imported deployments lie on the disk.
func (v *View) HasDiskKeys() bool { return diskKeysOf(v.txn) != nil }

// DiskKeyError returns why some of them could not be read, nil when all could. What was made out of the state does not count then.
func (v *View) DiskKeyError() error {
	if s := diskKeysOf(v.txn); s != nil {
		if why := s.readErr.Load(); why != nil {
			return fmt.Errorf("keys of imported deployments cannot be read: %w", *why)
		}
	}
	return nil
}

// VerifyDiskKeys reads every key that is stored on disk, to detect damage. It asks between two frames whether to go on.
func (v *View) VerifyDiskKeys(next func() bool) {
	s := diskKeysOf(v.txn)
	if s == nil {
		return
	}
	for i := range s.first {
		if _, err := s.frames.Frame(i); err != nil {
			s.fail(err)
		}
		if !next() {
			return
		}
	}
}
