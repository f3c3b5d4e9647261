package state

import (
	"fmt"
	"hash/fnv"
	"iter"
	"sort"
	"sync/atomic"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// Frames provides random access to the frames of a file, numbered from 0. A frame is a chunk that holds consecutive
// encoded records.
type Frames interface {
	Frame(i int) ([]byte, error)
}

// diskKeys looks up imported keys in a snapshot file, which is divided into chunks of records called frames. The file
// is immutable, so diskKeys is safe for concurrent use.
type diskKeys struct {
	*diskKeyIndex
	frames Frames
	cache  [frameCacheSize]atomic.Pointer[cachedFrame]

	onReadError func(error) // called when a frame is unreadable
	readErr     atomic.Pointer[error]
}

// newDiskKeys returns a reader for the imported keys that index describes, or nil if there are none on disk.
func newDiskKeys(index *diskKeyIndex, frames Frames, onReadError func(error)) *diskKeys {
	if len(index.first) == 0 {
		return nil
	}
	return &diskKeys{diskKeyIndex: index, frames: frames, onReadError: onReadError}
}

// frameCacheSize is the number of snapshot frames (chunks of records) that are cached in memory. Frame i uses slot i %
// frameCacheSize. A small cache helps because callers tend to reuse the same imported keys.
const frameCacheSize = 16

type cachedFrame struct {
	number  int
	encoded []byte
}

// legacyRecord is an imported key version together with its primary key in the table.
type legacyRecord struct {
	key     string // primary key
	record  *keys.LegacyKey
	encoded []byte // the record as encoded in the snapshot; nil if it is in memory
}

func diskKeysOf(txn *memdb.Txn) *diskKeys { return first[diskKeys](txn, tableDiskKeys, indexID, "") }

// frameOf returns the number of the snapshot frame that would contain the record with the given primary key, or -1 if
// the primary key is outside the range on disk.
func (s *diskKeys) frameOf(key string) int {
	if key > s.last {
		return -1
	}
	return sort.Search(len(s.first), func(i int) bool { return s.first[i] > key }) - 1
}

// find returns the imported key with the given primary key, or nil. It skips the disk read if the in-memory index shows
// that there is no such record.
func (s *diskKeys) find(key string) *keys.LegacyKey {
	i := s.frameOf(key)
	if i < 0 || !s.mayContain(i, key) {
		return nil
	}
	return s.findInFrame(i, key)
}

// findUniformTime is like find, but always reads a snapshot frame, so that its timing does not reveal whether the
// imported key exists.
func (s *diskKeys) findUniformTime(key string) *keys.LegacyKey {
	return s.findInFrame(max(s.frameOf(key), 0), key)
}

// mayContain reports whether snapshot frame i may contain the record with the given primary key. It uses only the
// 16-bit hashes in the in-memory index, so false positives are possible.
func (s *diskKeys) mayContain(i int, key string) bool {
	of := fingerprint(key)
	for all := s.fingerprints[i]; len(all) > 0; all = all[2:] {
		if uint16(all[0])<<8|uint16(all[1]) == of {
			return true
		}
	}
	return false
}

// fingerprint returns a 16-bit hash of a primary key. Fingerprints are stored on disk, so read the note at
// summaryHeader before changing the hash.
func fingerprint(key string) uint16 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(key)) // never returns an error
	return uint16(h.Sum32())    //nolint:gosec // intentional truncation to 16 bits
}

// findInFrame searches snapshot frame i for a primary key. It decodes only the records whose 16-bit hash matches.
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

	of := fingerprint(key)
	fingerprints := s.fingerprints[i]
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

// from iterates over the records whose primary key is at least key. A nil receiver yields nothing.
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

// read returns the imported keys in snapshot frame i. If the frame is unreadable, it reports the error to onReadError
// and returns nil.
func (s *diskKeys) read(i int) []legacyRecord {
	encoded, err := s.frames.Frame(i)
	if err != nil {
		s.fail(err)
		return nil
	}

	list, err := decodeLegacy(encoded)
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

// HasDiskKeys reports whether any imported keys are stored on disk instead of in memory.
func (v *View) HasDiskKeys() bool { return diskKeysOf(v.txn) != nil }

// DiskKeyError returns the error from a failed read of imported keys, or nil. After such an error, results computed
// from the state are invalid.
func (v *View) DiskKeyError() error {
	if s := diskKeysOf(v.txn); s != nil {
		if why := s.readErr.Load(); why != nil {
			return fmt.Errorf("keys of imported deployments cannot be read: %w", *why)
		}
	}
	return nil
}

// VerifyDiskKeys reads every imported key on disk to detect corruption. It invokes the callback after each chunk of the
// snapshot file and stops if the callback returns false.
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
