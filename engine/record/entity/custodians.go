package entity

import (
	"bytes"
	"encoding/binary"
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
	// ChangedAt is when an operator installed the ceremony in an existing cluster, or 0. A ceremony file cannot set it.
	ChangedAt int64 `cbor:"9,keyasint,omitempty" since:"8"`
	// First is set with ChangedAt if the cluster had no custodians before. Earlier protocol versions cannot store it, so
	// all of their changes count as replacements.
	First bool `cbor:"10,keyasint,omitempty" since:"9"`
}

// ReplacedAt returns when the ceremony replaced an earlier one, or 0. The receiver may be nil.
func (c *Custodians) ReplacedAt() int64 {
	if c == nil || c.First {
		return 0
	}
	return c.ChangedAt
}

// ReplacedSince reports whether the ceremony replaced shares that can recover a master key with the given BeganAt. That
// includes a key that was still pending at the replacement. The receiver may be nil.
func (c *Custodians) ReplacedSince(beganAt int64) bool {
	return c.ReplacedAt() != 0 && beganAt <= c.ReplacedAt()
}

// CustodianKeys is one generation of the master key and wrapping keys, identified by its key check values.
type CustodianKeys struct {
	Generation uint32      `cbor:"1,keyasint"`
	Transfer   KeyTransfer `cbor:"2,keyasint"`
	// Proof is set for master key generations after the first. It shows that a holder of the first master key wrapped
	// this generation. Operators verify only the first master key manually, and the proof extends that trust to this
	// generation. Generation 1 has a proof only on HSMs without trusted wrapping, where a node must accept copies that it
	// cannot wrap itself.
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
// rotation generates new keys under the same generation number. If m was migrated to an HSM that has no wrapping keys,
// only the master keys are compared.
func (c *Custodians) Has(m *MasterKey) bool {
	t := c.Wrapped(m.Generation)
	return t != nil && t.Covers(&m.Check)
}

// Covers reports whether the transfer contains every key that the check values identify.
func (t *KeyTransfer) Covers(keys *KeyCheckValues) bool {
	return t.Check.Equal(keys) || keys.MasterOnly() && len(keys.Master) > 0 && bytes.Equal(t.Check.Master, keys.Master)
}

// MasterOnly reports whether the transfer comes from an HSM that has no wrapping keys, and so contains only a master key.
func (t *KeyTransfer) MasterOnly() bool {
	return len(t.Master) > 0 && len(t.WrapPrivate) == 0 && len(t.WrapSecret) == 0 && t.Check.MasterOnly()
}

// MasterOnly reports whether both wrapping keys have the all-zero check value, which stands for an absent key.
func (k *KeyCheckValues) MasterOnly() bool {
	var absent [8]byte
	return bytes.Equal(k.WrapPrivate, absent[:]) && bytes.Equal(k.WrapSecret, absent[:])
}

// ProofInput returns the values that k.Proof authenticates. For generation 1, they include the recovery key and every
// copy in c.Keys, which binds the later generations to that key. That proof is therefore valid only for c as it was
// issued, and only a node that installs the ceremony verifies it.
func (c *Custodians) ProofInput(k *CustodianKeys) [][]byte {
	input := [][]byte{k.Transfer.Master, k.Transfer.WrapPrivate, k.Transfer.WrapSecret}
	if k.Generation == 1 {
		input = append(input, c.PublicKey)
		for i := range c.Keys {
			generation, t := binary.BigEndian.AppendUint32(nil, c.Keys[i].Generation), &c.Keys[i].Transfer
			input = append(input, generation, []byte(t.OAEP), t.Master, t.WrapPrivate, t.WrapSecret)
		}
	}
	return input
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
