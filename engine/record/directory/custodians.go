package directory

import (
	"errors"
	"fmt"
)

// Custodians records a key ceremony. It holds the recovery key under which the cluster's master keys are wrapped, and
// the commitments that verify the custodians' shares. It contains no plaintext secrets, and every backup includes it
// unencrypted.
type Custodians struct {
	ID     string `cbor:"1,keyasint"` // ceremony ID: first 8 hex digits of SHA-256(PublicKey)
	MadeAt int64  `cbor:"2,keyasint"`
	// Needed is the threshold: the number of shares required to decrypt the recovery key.
	Needed uint8 `cbor:"3,keyasint"`
	Shares uint8 `cbor:"4,keyasint"`
	// PublicKey is an RSA-4096 SubjectPublicKeyInfo in DER. PrivateKey is its private key, sealed under the secret that
	// the shares reconstruct.
	PublicKey  []byte `cbor:"5,keyasint"`
	PrivateKey []byte `cbor:"6,keyasint"`
	// Commitments are the Feldman commitments, one for each required share.
	Commitments [][]byte `cbor:"7,keyasint"`
	// Keys holds each master key generation, wrapped under PublicKey.
	Keys []CustodianKeys `cbor:"8,keyasint,omitempty"`
}

// CustodianKeys is one generation of the master key and wrapping keys, identified by its key check values.
type CustodianKeys struct {
	Generation uint32      `cbor:"1,keyasint"`
	Transfer   KeyTransfer `cbor:"2,keyasint"`
	// Proof is set for master key generations after the first. It shows that a holder of the first master key wrapped
	// this generation. Operators verify only the first master key manually, and the proof extends that trust to this
	// generation.
	Proof []byte `cbor:"3,keyasint,omitempty"`
}

// MaxCustodians is the maximum number of shares.
const MaxCustodians = 16

const (
	custodiansIDLength      = 8
	maxCustodiansPublicKey  = 1 << 10
	maxCustodiansPrivateKey = 4 << 10
	maxCustodiansCommitment = 64
)

// Validate returns an error for the first invalid field.
func (c *Custodians) Validate() error {
	switch {
	case len(c.ID) != custodiansIDLength || c.MadeAt <= 0:
		return errors.New("the key ceremony has no valid ID or timestamp")
	case c.Needed < 2 || c.Needed > c.Shares || c.Shares > MaxCustodians:
		return fmt.Errorf("invalid threshold of %d of %d shares; use 2 to %d shares and a threshold between 2 and "+
			"the number of shares", c.Needed, c.Shares, MaxCustodians)
	case len(c.PublicKey) == 0 || len(c.PublicKey) > maxCustodiansPublicKey || len(c.PrivateKey) == 0 || len(c.PrivateKey) > maxCustodiansPrivateKey:
		return errors.New("the key ceremony has no valid recovery key")
	case len(c.Commitments) != int(c.Needed):
		return errors.New("the key ceremony must have one commitment for each required share")
	}
	for _, b := range c.Commitments {
		if len(b) == 0 || len(b) > maxCustodiansCommitment {
			return errors.New("the key ceremony has an invalid commitment")
		}
	}
	return nil
}

// Has reports whether master key m is wrapped for the custodians. It compares key check values, because a restarted
// rotation generates new keys under the same generation number.
func (c *Custodians) Has(m *MasterKey) bool {
	t := c.Wrapped(m.Generation)
	return t != nil && t.Check.Equal(&m.Check)
}

// Wrapped returns the keys of a master key generation, wrapped under the custodians' recovery key, or nil.
func (c *Custodians) Wrapped(generation uint32) *KeyTransfer {
	for i := range c.Keys {
		if c.Keys[i].Generation == generation {
			return &c.Keys[i].Transfer
		}
	}
	return nil
}
