package kem

import (
	"bytes"
	"hash/maphash"
	"sync/atomic"

	"cryptoserve/engine/crypto/algs"
)

// publicCache is a direct-mapped cache of parsed public keys. Parsing an ML-KEM key expands its matrix (FIPS 203
// algorithm 14), which is a large part of an encapsulation's cost. Entries are found by the key's value and hold no
// secret, so rotation, destruction and restore need not invalidate them.
type publicCache struct {
	seed  maphash.Seed // random, so that a tenant cannot choose which entry its key evicts
	slots []atomic.Pointer[PublicKey]
}

// encapsulationKeys takes at most about 14 MB, if all its keys are ML-KEM-1024.
var encapsulationKeys = newPublicCache(1024)

func newPublicCache(size int) *publicCache {
	return &publicCache{seed: maphash.MakeSeed(), slots: make([]atomic.Pointer[PublicKey], size)}
}

// parse is like ParsePublic. It is safe for concurrent use.
func (c *publicCache) parse(name algs.Name, public []byte) (*PublicKey, error) {
	slot := &c.slots[maphash.Bytes(c.seed, public)%uint64(len(c.slots))]
	cached := slot.Load()
	hit := cached != nil && cached.name == name && bytes.Equal(cached.encoded, public)
	if hit {
		return cached, nil
	}

	key, err := ParsePublic(name, public)
	if err != nil {
		return nil, err
	}

	slot.Store(key)
	return key, nil
}
