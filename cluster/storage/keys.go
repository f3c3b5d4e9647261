package storage

import (
	"bytes"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/format/lp"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/secret"
)

// macBytes is the length of a message authentication code: HMAC-SHA256 (FIPS 198-1), not truncated.
const macBytes = sha256.Size

// Keys seal and authenticate what a node keeps on disk. All come from the storage key, which comes from the token, and the cluster's
// id takes part in each use: nothing of another cluster opens. Goroutines may share it.
//
// The commands in log entries and the state in snapshots are sealed. The rest, which Raft keeps in clear, carries authentication
// codes: the frame of each log entry, term and vote, the high-water mark.
type Keys struct {
	cluster string
	seal    *seal.Key
	mac     []byte
	outer   outerKeys
}

// NewKeys derives the key of authentication codes as HKDF-Expand-SHA256(storage key, lp("cryptoserve/log-mac/1"), 32). The storage key
// must stay as it is while the keys are used.
func NewKeys(storageKey secret.Bytes, cluster string) (*Keys, error) {
	sealing, err := seal.New(storageKey)
	if err != nil {
		return nil, err
	}
	mac, err := hkdf.Expand(sha256.New, storageKey.Reveal(), string(lp.Append(nil, "cryptoserve/log-mac/1")), macBytes)
	if err != nil {
		return nil, fmt.Errorf("derive the key of authentication codes: %w", err)
	}
	return &Keys{cluster: cluster, seal: sealing, mac: mac}, nil
}

// associatedData returns the associated data of what is sealed for a purpose.
func (k *Keys) associatedData(purpose string) []byte {
	return lp.Append(lp.Append(nil, purpose), k.cluster)
}

// SealCommand seals the command of a log entry. Neither term nor index take part: who proposes a command does not know them yet.
func (k *Keys) SealCommand(encoded []byte) ([]byte, error) {
	return k.seal.Seal(nil, k.associatedData("cryptoserve/log/1"), encoded)
}

// OpenCommand returns what SealCommand sealed.
func (k *Keys) OpenCommand(data []byte) ([]byte, error) {
	return k.seal.Open(nil, k.associatedData("cryptoserve/log/1"), data)
}

// computeMAC returns HMAC(key, lp(purpose) lp(cluster id) data).
func (k *Keys) computeMAC(purpose string, data []byte) []byte {
	h := hmac.New(sha256.New, k.mac)
	h.Write(k.associatedData(purpose))
	h.Write(data)
	return h.Sum(nil)
}

// appendMAC returns data || code.
func (k *Keys) appendMAC(purpose string, data []byte) []byte {
	return append(bytes.Clone(data), k.computeMAC(purpose, data)...)
}

// verifyMAC returns the data of data || MAC, or false if the MAC is invalid.
func (k *Keys) verifyMAC(purpose string, b []byte) ([]byte, bool) {
	if len(b) < macBytes {
		return nil, false
	}
	data, code := b[:len(b)-macBytes], b[len(b)-macBytes:]
	return data, hmac.Equal(code, k.computeMAC(purpose, data))
}

// entryMAC returns the MAC of a log entry over all fields except Extensions, which stores it.
func (k *Keys) entryMAC(l *raft.Log) ([]byte, error) {
	at, err := l.AppendedAt.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("time of log entry %d: %w", l.Index, err)
	}
	data := make([]byte, 0, 17+2+len(at)+len(l.Data))
	data = binary.BigEndian.AppendUint64(data, l.Index)
	data = binary.BigEndian.AppendUint64(data, l.Term)
	data = append(data, byte(l.Type))
	data = lp.Append(data, at)
	return k.computeMAC("entry", append(data, l.Data...)), nil
}
