package state

import (
	"encoding/binary"
	"errors"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// Loader reads a snapshot into a state, one frame (a chunk of encoded records) at a time. Frames that contain only
// imported keys are not loaded into memory: they are indexed and later read from the file on demand. Loader implements
// storage.RecordLoader.
type Loader struct {
	txn            *memdb.Txn // nil to build only the index
	index          diskKeyIndex
	pastDiskFrames bool // the consecutive frames of imported keys have all been read
	// mixedFrameKeys lists the primary keys of imported keys that share a frame with other records. It is filled only
	// if txn is nil.
	mixedFrameKeys []string
}

// diskKeyIndex is the in-memory index of the snapshot frames (chunks of records) whose imported keys stay on disk.
type diskKeyIndex struct {
	first        []string // first primary key of each frame, sorted
	fingerprints []string // per frame, a 2-byte hash of each primary key; see diskKeys.mayContain
	last         string   // last primary key of the last frame
	counts       map[keys.LegacyCount]int
}

// NewLoader returns a Loader that inserts records into txn.
func NewLoader(txn *memdb.Txn) *Loader {
	return &Loader{txn: txn, index: diskKeyIndex{counts: map[keys.LegacyCount]int{}}}
}

// LoadFrame loads one snapshot frame and returns the number of records in it. If the "leave" result is true, the
// records were indexed but not loaded into memory, so the caller must keep the frame readable on disk.
func (l *Loader) LoadFrame(encoded []byte) (n uint64, leave bool, err error) {
	if !l.pastDiskFrames {
		if list, err := decodeLegacy(encoded); err == nil && len(list) > 0 {
			return uint64(len(list)), true, l.index.add(list)
		}
	}
	l.pastDiskFrames = len(l.index.first) > 0

	if l.txn != nil {
		n, err = DecodeItems(l.txn, encoded)
		return n, false, err
	}

	for ; len(encoded) > 0; n++ {
		var i item
		encoded, err = command.UnmarshalFirstTrusted(encoded, &i)
		if err != nil {
			return n, false, err
		}

		if i.Table == legacyTableNumber {
			var k keys.LegacyKey
			if _, err := command.UnmarshalFirstTrusted(i.Record, &k); err != nil {
				return n, false, err
			}
			l.mixedFrameKeys = append(l.mixedFrameKeys, legacyID(k.Tenant, k.KeyID))
		}
	}
	return n, false, nil
}

func (x *diskKeyIndex) add(frame []legacyRecord) error {
	var fingerprints []byte
	for _, r := range frame {
		if r.key <= x.last {
			return errOrder
		}

		x.last = r.key
		x.counts[r.record.Kind()]++
		fingerprints = binary.BigEndian.AppendUint16(fingerprints, fingerprint(r.key))
	}

	x.first = append(x.first, frame[0].key)
	x.fingerprints = append(x.fingerprints, string(fingerprints))
	return nil
}

// decodeLegacy decodes a frame of imported keys. It returns errMixedFrame if the frame contains other records.
func decodeLegacy(encoded []byte) ([]legacyRecord, error) {
	var list []legacyRecord
	for rest := encoded; len(rest) > 0; {
		var i item
		next, err := command.UnmarshalFirstTrusted(rest, &i)
		if err != nil {
			return nil, err
		}
		if i.Table != legacyTableNumber {
			return nil, errMixedFrame
		}

		r := legacyRecord{record: new(keys.LegacyKey), encoded: rest[:len(rest)-len(next)]}
		if _, err := command.UnmarshalFirstTrusted(i.Record, r.record); err != nil {
			return nil, err
		}
		r.key = legacyID(r.record.Tenant, r.record.KeyID)

		list = append(list, r)
		rest = next
	}
	return list, nil
}

var (
	errOrder      = errors.New("records are out of order or duplicated")
	errMixedFrame = errors.New("the frame has records of other tables")
)

// summaryHeader is the first item of a summary, the encoded diskKeyIndex that is cached on disk. The header is
// followed, for each snapshot frame, by the frame's first primary key and its fingerprints. A change to this format, to
// the fingerprint function or to LegacyKey.Kind requires a new version number in storage.indexPurpose, which
// invalidates the cached summaries.
type summaryHeader struct {
	Last   string             `cbor:"1,keyasint"`
	Counts []keys.LegacyCount `cbor:"2,keyasint"`
}

// Summary encodes the index of the imported keys on disk, so that the next start can load it with LoadSummary.
func (l *Loader) Summary() ([]byte, error) {
	head := summaryHeader{Last: l.index.last}
	for kind, n := range l.index.counts {
		kind.Keys = n
		head.Counts = append(head.Counts, kind)
	}

	all, err := command.Marshal(head)
	for i, key := range l.index.first {
		for _, part := range []string{key, l.index.fingerprints[i]} {
			encoded, partErr := command.Marshal([]byte(part))
			all = append(all, encoded...)
			err = errors.Join(err, partErr)
		}
	}
	return all, err
}

// LoadSummary loads the index of the imported keys from the output of Summary, which avoids reading them all. On error
// the Loader is unchanged.
func (l *Loader) LoadSummary(summary []byte) error {
	var head summaryHeader
	rest, err := command.UnmarshalFirstTrusted(summary, &head)
	if err != nil {
		return err
	}

	x := diskKeyIndex{last: head.Last, counts: map[keys.LegacyCount]int{}}
	for _, kind := range head.Counts {
		n := kind.Keys
		kind.Keys = 0
		x.counts[kind] = n
	}

	for len(rest) > 0 {
		var parts [2][]byte
		for i := range parts {
			rest, err = command.UnmarshalFirstTrusted(rest, &parts[i])
			if err != nil {
				return err
			}
		}
		x.first = append(x.first, string(parts[0]))
		x.fingerprints = append(x.fingerprints, string(parts[1]))
	}

	l.index = x
	l.pastDiskFrames = true
	return nil
}

// AttachFrames completes the loaded state by giving it access to the snapshot frames whose imported keys stay on disk.
// onReadError is called when a frame is unreadable.
func (l *Loader) AttachFrames(frames Frames, onReadError func(error)) {
	s := newDiskKeys(&l.index, frames, onReadError)
	if s == nil {
		return
	}

	for kind, n := range l.index.counts {
		addCount(l.txn, kind, n)
	}
	insert(l.txn, tableDiskKeys, s)
}
