package storage

import (
	"crypto/hmac"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/format/lp"
)

// The WAL is a sequence of groups, one per StoreLogs call. Each group starts on a block boundary, so no write touches
// data that is already durable. Sizes below are in bytes, and lp prefixes a value with its length.
//
//	group  length of entries(4) entries MAC(32), zero-padded to the end of the block
//	entry  index(8) term(8) type(1) lp(time) lp(Extensions) length of data(4) data
//
// The MAC covers the WAL ID, the group's offset and the entries, so a group is invalid at any other offset or after a
// checkpoint. Only the length is parsed before the MAC is verified.
const (
	blockBytes = 4096
	walIDBytes = 16
)

// groupBytes returns the size on disk, including padding, of a WAL group whose encoded entries take the given number of
// bytes.
func groupBytes(entries int) int64 {
	return (int64(entries) + 4 + macBytes + blockBytes - 1) / blockBytes * blockBytes
}

// appendEntry appends the WAL encoding of an entry.
func appendEntry(dst []byte, l *raft.Log) ([]byte, error) {
	at, err := l.AppendedAt.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("failed to encode the timestamp of log entry %d: %w", l.Index, err)
	}
	dst = binary.BigEndian.AppendUint64(dst, l.Index)
	dst = binary.BigEndian.AppendUint64(dst, l.Term)
	dst = lp.Append(lp.Append(append(dst, byte(l.Type)), at), l.Extensions)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(l.Data))) //nolint:gosec // the WAL is too small for a 4 GiB group
	return append(dst, l.Data...), nil
}

var errNoEntries = errors.New("a write-ahead log record contains malformed Raft entries")

// readEntries decodes the log entries of one WAL group (the entries written by one StoreLogs call).
func readEntries(b []byte) (list []raft.Log, err error) {
	// loader returns the next n bytes. If too few remain, it sets err and returns zeros.
	loader := func(n uint32) []byte {
		if uint64(n) > uint64(len(b)) {
			b, err = nil, errNoEntries
			return make([]byte, 8)
		}
		part := b[:n:n]
		b = b[n:]
		return part
	}
	for len(b) > 0 && err == nil {
		var l raft.Log
		l.Index, l.Term, l.Type = binary.BigEndian.Uint64(loader(8)), binary.BigEndian.Uint64(loader(8)), raft.LogType(loader(1)[0])
		at := loader(uint32(binary.BigEndian.Uint16(loader(2))))
		l.Extensions = loader(uint32(binary.BigEndian.Uint16(loader(2))))
		l.Data = loader(binary.BigEndian.Uint32(loader(4)))
		if err == nil {
			err = l.AppendedAt.UnmarshalBinary(at)
		}
		list = append(list, l)
	}
	return list, err
}

// sealGroup encodes entries as one WAL group to be written at file offset at. It adds the length, the MAC and the
// padding.
func (k *Keys) sealGroup(id []byte, at int64, entries []byte) []byte {
	b := make([]byte, 0, groupBytes(len(entries)))
	b = append(binary.BigEndian.AppendUint32(b, uint32(len(entries))), entries...) //nolint:gosec // as above
	b = append(b, k.groupMAC(id, at, entries)...)
	return b[:cap(b)]
}

func (k *Keys) groupMAC(id []byte, at int64, entries []byte) []byte {
	data := make([]byte, 0, len(id)+8)
	data = binary.BigEndian.AppendUint64(append(data, id...), uint64(at)) //nolint:gosec // a file offset is not negative
	return k.computeMAC("tail", data, entries)
}

// openGroup verifies the WAL group at file offset at and returns its encoded entries. It returns false if no valid
// group starts there.
func (k *Keys) openGroup(id []byte, tail []byte, at int64) ([]byte, bool) {
	b := tail[at:]
	if len(b) < 4+macBytes {
		return nil, false
	}
	n, rest := int64(binary.BigEndian.Uint32(b)), b[4:]
	if n == 0 || n > int64(len(rest)-macBytes) {
		return nil, false
	}
	return rest[:n], hmac.Equal(rest[n:n+macBytes], k.groupMAC(id, at, rest[:n]))
}

// readGroups returns the entries in the WAL, stopping at the first group (one write) with an invalid MAC. Such a group
// is normally a write that a power failure interrupted. If a valid group follows it, the file must be corrupt, because
// a group is written only after its predecessor is durable. In that case readGroups returns damaged == true.
func (k *Keys) readGroups(id, tail []byte) (list []raft.Log, damaged bool, err error) {
	at, size := int64(0), int64(len(tail))
	for at < size {
		entries, ok := k.openGroup(id, tail, at)
		if !ok {
			break
		}
		logs, err := readEntries(entries)
		if err != nil {
			return nil, false, err
		}
		list = append(list, logs...)
		at += groupBytes(len(entries))
	}
	for at += blockBytes; at < size; at += blockBytes {
		if _, ok := k.openGroup(id, tail, at); ok {
			return list, true, nil
		}
	}
	return list, false, nil
}
