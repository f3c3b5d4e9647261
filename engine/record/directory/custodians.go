package directory

import (
	"errors"
	"fmt"
)

// Custodians says for which recovery key the keys of the cluster are wrapped, and what its shares are verified by. Nothing in it is secret:
// every backup has it in clear.
type Custodians struct {
	ID     string `cbor:"1,keyasint"` // of the ceremony, 8 hexadecimal digits: the beginning of SHA-256 over PublicKey
	MadeAt int64  `cbor:"2,keyasint"`
	// Needed is how many of the Shares open the recovery key.
	Needed uint8 `cbor:"3,keyasint"`
	Shares uint8 `cbor:"4,keyasint"`
	// PublicKey is an RSA-4096 SubjectPublicKeyInfo, DER, and PrivateKey its other half, sealed under what the shares give together.
	PublicKey  []byte `cbor:"5,keyasint"`
	PrivateKey []byte `cbor:"6,keyasint"`
	// Commitments are Feldman's, as many as shares are needed.
	Commitments [][]byte `cbor:"7,keyasint"`
	// Keys has the keys of each generation of the master key, wrapped for PublicKey.
	Keys []CustodianKeys `cbor:"8,keyasint,omitempty"`
}

// CustodianKeys is one generation of the master key and the wrapping keys. Its check values tell which it is.
type CustodianKeys struct {
	Generation uint32      `cbor:"1,keyasint"`
	Transfer   KeyTransfer `cbor:"2,keyasint"`
	// Proof shows, for every generation but the first, that whoever wrapped the keys has the first master key, which people compare.
	Proof []byte `cbor:"3,keyasint,omitempty"`
}

// MaxCustodians is how many custodians there can be.
const MaxCustodians = 16

const (
	custodiansIDLength      = 8
	maxCustodiansPublicKey  = 1 << 10
	maxCustodiansPrivateKey = 4 << 10
	maxCustodiansCommitment = 64
)

// Validate refuses what no ceremony makes.
func (c *Custodians) Validate() error {
	switch {
	case len(c.ID) != custodiansIDLength || c.MadeAt <= 0:
		return errors.New("the ceremony has no id or no time")
	case c.Needed < 2 || c.Needed > c.Shares || c.Shares > MaxCustodians:
		return fmt.Errorf("%d of %d shares: there must be 2 to %d, and at least 2 needed", c.Needed, c.Shares, MaxCustodians)
	case len(c.PublicKey) == 0 || len(c.PublicKey) > maxCustodiansPublicKey || len(c.PrivateKey) == 0 || len(c.PrivateKey) > maxCustodiansPrivateKey:
		return errors.New("the ceremony has no recovery key")
	case len(c.Commitments) != int(c.Needed):
		return errors.New("the ceremony has not as many commitments as shares are needed")
	}
	for _, b := range c.Commitments {
		if len(b) == 0 || len(b) > maxCustodiansCommitment {
			return errors.New("a commitment of the ceremony is none")
		}
	}
	return nil
}

// Has reports whether the keys of a generation are wrapped, and not others that had its number before.
func (c *Custodians) Has(m *MasterKey) bool {
	t := c.Wrapped(m.Generation)
	return t != nil && t.Check.Equal(&m.Check)
}

// Wrapped returns the wrapped keys of a generation; nil is none.
func (c *Custodians) Wrapped(generation uint32) *KeyTransfer {
	for i := range c.Keys {
		if c.Keys[i].Generation == generation {
			return &c.Keys[i].Transfer
		}
	}
	return nil
}
