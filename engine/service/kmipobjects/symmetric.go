package kmipobjects

import (
	"cmp"
	"context"
	"math/bits"
	"strconv"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/strength"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
)

// Bits of the KMIP cryptographic usage mask.
const (
	usageSign        = 0x001
	usageVerify      = 0x002
	usageEncrypt     = 0x004
	usageDecrypt     = 0x008
	usageMACGenerate = 0x080
	usageMACVerify   = 0x100
)

// KMIP key format types.
const (
	formatRaw          = 1
	formatOpaque       = 2
	formatPKCS1        = 3
	formatPKCS8        = 4
	formatX509         = 5
	formatECPrivateKey = 6
)

// hmacBits has the default key length of each HMAC algorithm.
var hmacBits = map[entity.ObjectAlgorithm]uint32{
	entity.ObjectHMACSHA1: 160, entity.ObjectHMACSHA224: 224, entity.ObjectHMACSHA256: 256,
	entity.ObjectHMACSHA384: 384, entity.ObjectHMACSHA512: 512,
}

// The range of generated HMAC keys. SP 800-131A disallows shorter ones.
const (
	minHMACBits = 8 * strength.MinSecretBytes
	maxHMACBits = 4096
)

// algorithmName returns a name such as AES-256 for audit records and errors, or "" for an object that is not a key.
func algorithmName(m *entity.ObjectMaterial) string {
	if m.Algorithm == 0 || m.Length == 0 {
		return m.Algorithm.String()
	}
	return m.Algorithm.String() + "-" + strconv.FormatUint(uint64(m.Length), 10)
}

// checkFIPS applies the FIPS policy to an algorithm that is not in the table of package algs. If it is approved, all
// that the appliance does with it is an approved service.
func (s *Service) checkFIPS(name string, approved bool, u algs.Use) error {
	row := algs.Row{Name: algs.Name(name), Approval: algs.NotApproved, Runs: algs.RunsModule}
	if approved {
		row.Approval = algs.Approved
	}
	return s.config.CheckFIPS(row, u)
}

// symmetricBytes returns the size of a key's material, or an error if the algorithm does not have this length.
func symmetricBytes(algorithm entity.ObjectAlgorithm, length uint32) (int, error) {
	switch {
	case algorithm == entity.ObjectAES && length != 128 && length != 192 && length != 256:
		return 0, detailed(ErrUnsupported, "the length of an AES key must be 128, 192 or 256 bits")
	case algorithm == entity.Object3DES && length != 112 && length != 128 && length != 168 && length != 192:
		return 0, detailed(ErrUnsupported, "the length of a 3DES key must be 112 or 168 bits, or 128 or 192 with the parity bits")
	case (algorithm == entity.Object3DES || algorithm == entity.ObjectDES) && length%56 == 0:
		return int(length / 7), nil // one bit of each byte is parity
	case length == 0 || length%8 != 0:
		return 0, detailed(ErrUnsupported, "the length of a symmetric key must be a positive multiple of 8 bits")
	default:
		return int(length / 8), nil
	}
}

// checkSymmetric applies the FIPS policy to a symmetric key, and gives it a usage mask if it has none.
func (s *Service) checkSymmetric(o *newObject) error {
	_, isHMAC := hmacBits[o.Algorithm]
	if isHMAC {
		o.UsageMask = cmp.Or(o.UsageMask, usageMACGenerate|usageMACVerify)
	}
	o.UsageMask, o.Format = cmp.Or(o.UsageMask, usageEncrypt|usageDecrypt), cmp.Or(o.Format, formatRaw)
	strongHMAC := isHMAC && strength.Secret(int(o.Length/8)) == ""
	approved := o.Algorithm == entity.ObjectAES || strongHMAC
	return s.checkFIPS(algorithmName(&o.ObjectMaterial), approved, algs.Protect)
}

func (s *Service) generateSymmetric(ctx context.Context, o *newObject) error {
	defaultBits, isHMAC := hmacBits[o.Algorithm]
	o.Length, o.Format, o.Generated = cmp.Or(o.Length, defaultBits), formatRaw, true
	switch {
	case o.Type != entity.ObjectSymmetricKey:
		return malformed("only symmetric keys can be created; use Create Key Pair or Register for other objects")
	case !isHMAC && o.Algorithm != entity.ObjectAES && o.Algorithm != entity.Object3DES:
		return detailed(ErrUnsupported, "the algorithm of a new symmetric key must be AES, HMAC with SHA-1 or SHA-2, or 3DES")
	case isHMAC && (o.Length < minHMACBits || o.Length > maxHMACBits):
		return detailed(ErrUnsupported, "the length of a new HMAC key must be 112 to 4096 bits")
	}
	size, err := symmetricBytes(o.Algorithm, o.Length)
	if err != nil {
		return err
	}
	if err := s.checkSymmetric(o); err != nil {
		return err
	}
	key, err := s.config.Random(ctx, size)
	if o.material = sensitive.New(key); o.Algorithm == entity.Object3DES {
		setOddParity(key)
	}
	return err
}

// setOddParity adjusts the lowest bit of each byte of a DES key (SP 800-67 section 3.2).
func setOddParity(key []byte) {
	for i, b := range key {
		key[i] = b ^ byte(1-bits.OnesCount8(b)%2) // #nosec G115 -- 0 or 1
	}
}
