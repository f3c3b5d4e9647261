package storage

import (
	"bytes"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"sync"

	"github.com/hashicorp/raft"

	"cryptoserve/engine/format/lp"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/sensitive"
)

// macBytes is the size of an untruncated HMAC-SHA256 (FIPS 198-1).
const macBytes = sha256.Size

// Keys encrypts and authenticates a node's data on disk. All keys derive from the storage key, which the HSM derives,
// and every operation is bound to the cluster ID. It is safe for concurrent use.
//
// Commands and snapshots are encrypted. Log entry metadata, the term, the vote and the high-water mark are stored in
// plaintext with a MAC.
type Keys struct {
	cluster string
	seal    *seal.Key
	mac     []byte
	hmacs   sync.Pool // of hash.Hash, keyed with mac
	outer   outerKeys
}

// NewKeys derives the MAC key as HKDF-Expand-SHA256(storage key, lp("cryptoserve/log-mac/1"), 32), where lp prefixes a
// string with its length. storageKey must not be modified while the Keys are in use.
func NewKeys(storageKey sensitive.Bytes, cluster string) (*Keys, error) {
	sealing, err := seal.New(storageKey)
	if err != nil {
		return nil, err
	}
	mac, err := hkdf.Expand(sha256.New, storageKey.Reveal(), string(lp.Append(nil, "cryptoserve/log-mac/1")), macBytes)
	if err != nil {
		return nil, fmt.Errorf("derive the log MAC key: %w", err)
	}
	return &Keys{cluster: cluster, seal: sealing, mac: mac}, nil
}

// associatedData returns purpose followed by the cluster ID, each prefixed with its length.
func (k *Keys) associatedData(purpose string) []byte {
	return lp.Append(lp.Append(nil, purpose), k.cluster)
}

// SealCommand encrypts a command. The ciphertext is not bound to a term or index, which the proposer does not know yet.
func (k *Keys) SealCommand(encoded []byte) ([]byte, error) {
	return k.seal.Seal(nil, k.associatedData("cryptoserve/log/1"), encoded)
}

// OpenCommand decrypts the output of SealCommand.
func (k *Keys) OpenCommand(data []byte) ([]byte, error) {
	return k.seal.Open(nil, k.associatedData("cryptoserve/log/1"), data)
}

// computeMAC returns HMAC-SHA256(key, associatedData(purpose) || data), where data is the concatenation of the parts.
func (k *Keys) computeMAC(purpose string, parts ...[]byte) []byte {
	h, ok := k.hmacs.Get().(hash.Hash)
	if !ok {
		h = hmac.New(sha256.New, k.mac)
	}
	defer k.hmacs.Put(h)

	h.Reset()
	h.Write(k.associatedData(purpose))
	for _, part := range parts {
		h.Write(part)
	}
	return h.Sum(nil)
}

// appendMAC returns data || MAC.
func (k *Keys) appendMAC(purpose string, data []byte) []byte {
	return append(bytes.Clone(data), k.computeMAC(purpose, data)...)
}

// verifyMAC checks b, which has the form data || MAC. It returns the data and whether the MAC is valid.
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
		return nil, fmt.Errorf("failed to encode the timestamp of log entry %d: %w", l.Index, err)
	}
	data := make([]byte, 0, 17+2+len(at))
	data = binary.BigEndian.AppendUint64(data, l.Index)
	data = binary.BigEndian.AppendUint64(data, l.Term)
	data = append(data, byte(l.Type))
	data = lp.Append(data, at)
	return k.computeMAC("entry", data, l.Data), nil
}
