package state

import (
	"encoding/binary"
	"errors"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// Loader reads a snapshot into a state. Frames that hold nothing but keys of imported deployments stay in their file: it only notes where
// which keys are. It is a storage.RecordLoader.
type Loader struct {
	txn            *memdb.Txn // nil leaves out whatever does not stay in the file
	index          diskKeyIndex
	pastDiskFrames bool // frames do not follow those that stay any more
	// mixedFrameKeys are the keys in frames with other records, by their primary keys. Only a Loader without a transaction notes them.
	mixedFrameKeys []string
}

// diskKeyIndex is what a state knows about the frames that stay in their file.
type diskKeyIndex struct {
	first        []string // the primary key of the first record in each frame, in order
	fingerprints []string // of the keys in each frame, two bytes each: see diskKeys.mayContain
	last         string   // the primary key of the last record of all
	counts       map[keys.LegacyCount]int
}

// NewLoader returns one that puts records into a transaction.
func NewLoader(txn *memdb.Txn) *Loader {
	return &Loader{txn: txn, index: diskKeyIndex{counts: map[keys.LegacyCount]int{}}}
}

// LoadFrame takes the records of one frame and returns how many they are. With leave they must stay where they are.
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
		if encoded, err = command.UnmarshalFirstTrusted(encoded, &i); err != nil {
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
	x.first, x.fingerprints = append(x.first, frame[0].key), append(x.fingerprints, string(fingerprints))
	return nil
}

// decodeLegacy reads a frame that holds nothing but keys of imported deployments. Any other gives errMixedFrame.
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
		list, rest = append(list, r), next
	}
	return list, nil
}

var (
	errOrder      = errors.New("its records are not in order, or one stands in it twice")
	errMixedFrame = errors.New("the frame has records of other tables")
)

// A summary is a summaryHeader, and then the first key and the fingerprints of each frame, one behind the other. It stands in files: whoever
// changes it, fingerprint or LegacyKey.Kind also changes the number in storage.indexPurpose.
type summaryHeader struct {
	Last   string             `cbor:"1,keyasint"`
	Counts []keys.LegacyCount `cbor:"2,keyasint"`
}

// Summary returns what LoadSummary needs at the next start.
func (l *Loader) Summary() ([]byte, error) {
	head := summaryHeader{Last: l.index.last}
	for kind, n := range l.index.counts {
		kind.Keys = n
		head.Counts = append(head.Counts, kind)
	}
	all, err := command.Marshal(head)
	for i, key := range l.index.first {
		for _, part := range []string{key, l.index.fingerprints[i]} {
			encoded, wrong := command.Marshal([]byte(part))
			all, err = append(all, encoded...), errors.Join(err, wrong)
		}
	}
	return all, err
}

// LoadSummary takes a summary in place of the frames that it is about. When it cannot be read nothing has changed.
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
			if rest, err = command.UnmarshalFirstTrusted(rest, &parts[i]); err != nil {
				return err
			}
		}
		x.first, x.fingerprints = append(x.first, string(parts[0])), append(x.fingerprints, string(parts[1]))
	}
	l.index, l.pastDiskFrames = x, true
	return nil
}

// AttachFrames completes the state that was read: the frames that stay are read from there. onReadError is called when one cannot be.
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
