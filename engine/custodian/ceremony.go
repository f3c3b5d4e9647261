package custodian

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cloudflare/circl/group"
	"github.com/cloudflare/circl/secretsharing"

	"cryptoserve/engine/format/lp"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/secret"
)

const (
	// MaxShares is the maximum number of shares in a ceremony.
	MaxShares = directory.MaxCustodians

	keyBits         = 4096
	sealingKeyLabel = "cryptoserve/recovery-key/1"
	pemBlock        = "CRYPTOSERVE CUSTODIANS"
)

var sharingGroup = group.Ristretto255

// CheckThreshold validates the threshold and share count of a ceremony.
func CheckThreshold(needed, shares int) error {
	if needed < 2 || needed > shares || shares > MaxShares {
		return fmt.Errorf("%d of %d shares: there must be 2 to %d, and at least 2 needed", needed, shares, MaxShares)
	}
	return nil
}

// New generates a recovery key and the given number of shares, any needed of which can decrypt it. The plaintext key is
// not retained.
func New(needed, shares int, now time.Time) (*directory.Custodians, []Share, error) {
	if err := CheckThreshold(needed, shares); err != nil {
		return nil, nil, err
	}
	key, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return nil, nil, err
	}
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		return nil, nil, err
	}
	c := &directory.Custodians{
		ID: ceremonyID(public), MadeAt: now.UnixMilli(), Needed: uint8(needed), Shares: uint8(shares), PublicKey: public, // #nosec G115 -- at most MaxShares
	}
	sharedSecret := sharingGroup.RandomNonZeroScalar(rand.Reader)
	split := secretsharing.New(rand.Reader, uint(needed-1), sharedSecret) // #nosec G115 -- at least 2
	for _, element := range split.CommitSecret() {
		b, err := element.MarshalBinaryCompress()
		if err != nil {
			return nil, nil, err
		}
		c.Commitments = append(c.Commitments, b)
	}
	if c.PrivateKey, err = sealKey(sharedSecret, c, key); err != nil {
		return nil, nil, err
	}
	list := make([]Share, shares)
	for i, part := range split.Share(uint(shares)) { // #nosec G115 -- at least 2
		value, err := part.Value.MarshalBinary()
		if err != nil || len(value) != valueBytes {
			return nil, nil, fmt.Errorf("a share has %d bytes: %w", len(value), err)
		}
		list[i] = Share{Ceremony: c.ID, Number: i + 1, Needed: needed, value: [valueBytes]byte(value)}
	}
	return c, list, nil
}

// ceremonyID derives a ceremony's ID from its public key.
func ceremonyID(public []byte) string {
	sum := sha256.Sum256(public)
	return hex.EncodeToString(sum[:ceremonyBytes])
}

// sealingKey derives the key that encrypts the recovery key from the shared secret.
func sealingKey(sharedSecret group.Scalar) (*seal.Key, error) {
	b, err := sharedSecret.MarshalBinary()
	if err != nil {
		return nil, err
	}
	defer clear(b)
	key, err := hkdf.Key(sha256.New, b, nil, string(lp.Append(nil, sealingKeyLabel)), seal.KeyBytes)
	if err != nil {
		return nil, err
	}
	return seal.New(secret.New(key))
}

func sealKey(sharedSecret group.Scalar, c *directory.Custodians, key *rsa.PrivateKey) ([]byte, error) {
	k, err := sealingKey(sharedSecret)
	if err != nil {
		return nil, err
	}
	defer k.Destroy()
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	defer clear(private)
	return k.Seal(nil, c.PublicKey, private)
}

// Verify checks a single share against the ceremony's commitments.
func Verify(c *directory.Custodians, s *Share) error {
	if s.Ceremony != c.ID {
		return fmt.Errorf("share %d is of ceremony %s, not of %s of %s", s.Number, s.Ceremony, c.ID, ceremonyDate(c))
	}
	commitment := make(secretsharing.SecretCommitment, len(c.Commitments))
	for i, b := range c.Commitments {
		commitment[i] = sharingGroup.NewElement()
		if err := commitment[i].UnmarshalBinary(b); err != nil {
			return errors.New("the description of the ceremony is damaged: use another copy")
		}
	}
	part, err := s.part()
	if err != nil || s.Number < 1 || !secretsharing.Verify(uint(c.Needed)-1, part, commitment) {
		return fmt.Errorf("share %d does not belong to ceremony %s: it was not printed by it", s.Number, c.ID)
	}
	return nil
}

func ceremonyDate(c *directory.Custodians) string {
	return time.UnixMilli(c.MadeAt).UTC().Format(time.DateOnly)
}

func (s *Share) part() (p secretsharing.Share, err error) {
	p.ID, p.Value = sharingGroup.NewScalar().SetUint64(uint64(s.Number)), sharingGroup.NewScalar() // #nosec G115 -- one byte
	return p, p.Value.UnmarshalBinary(s.value[:])
}

// Open verifies the shares and returns the recovery key. It requires at least c.Needed distinct shares.
func Open(c *directory.Custodians, shares []Share) (*rsa.PrivateKey, error) {
	var parts []secretsharing.Share
	var numbers []int
	for i := range shares {
		s := &shares[i]
		if err := Verify(c, s); err != nil {
			return nil, err
		}
		if slices.Contains(numbers, s.Number) {
			continue
		}
		part, err := s.part()
		if err != nil {
			return nil, err
		}
		parts, numbers = append(parts, part), append(numbers, s.Number)
	}
	if len(parts) < int(c.Needed) {
		return nil, fmt.Errorf("%d different shares of ceremony %s are not enough: %d are needed", len(parts), c.ID, c.Needed)
	}
	sharedSecret, err := secretsharing.Recover(uint(c.Needed)-1, parts)
	if err != nil {
		return nil, err
	}
	k, err := sealingKey(sharedSecret)
	if err != nil {
		return nil, err
	}
	defer k.Destroy()
	private, err := k.Open(nil, c.PublicKey, c.PrivateKey)
	if err != nil {
		return nil, errors.New("the recovery key in this description of the ceremony is damaged: use another backup")
	}
	defer clear(private)
	parsed, err := x509.ParsePKCS8PrivateKey(private)
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(*rsa.PrivateKey)
	if !ok {
		return nil, errors.New("the recovery key is not one for RSA")
	}
	return key, nil
}

// Encode returns a ceremony description as PEM, for transfer to a node.
func Encode(c *directory.Custodians) ([]byte, error) {
	b, err := command.Marshal(c)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: pemBlock, Bytes: b}), nil
}

// Decode parses the output of Encode.
func Decode(text []byte) (*directory.Custodians, error) {
	block, _ := pem.Decode(text)
	if block == nil || block.Type != pemBlock {
		return nil, errors.New("this is not the description of a ceremony, which 'cryptoserved custodians new' writes")
	}
	return Parse(block.Bytes)
}

// Parse parses a ceremony description in the binary form stored in backups.
func Parse(b []byte) (*directory.Custodians, error) {
	var c directory.Custodians
	if err := command.Unmarshal(b, &c); err != nil {
		return nil, fmt.Errorf("the description of the ceremony cannot be read: %w", err)
	}
	if err := c.Validate(); err != nil || c.ID != ceremonyID(c.PublicKey) {
		return nil, errors.New("the description of the ceremony is damaged: use another copy")
	}
	return &c, nil
}
