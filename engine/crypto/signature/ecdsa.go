package signature

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha512"
	"errors"
	"math/big"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"cryptoserve/engine/crypto/algs"
)

// ecdsaScheme is ECDSA on one curve.
type ecdsaScheme struct {
	curve elliptic.Curve
	hash  algs.Name // default hash
	order int       // length in bytes of the group order, and so of a scalar, r or s
}

var (
	ecdsaP256 = &ecdsaScheme{curve: elliptic.P256(), hash: algs.SHA256, order: 32}
	ecdsaP384 = &ecdsaScheme{curve: elliptic.P384(), hash: algs.SHA384, order: 48}
	ecdsaP521 = &ecdsaScheme{curve: elliptic.P521(), hash: algs.SHA512, order: 66}
)

func (c *ecdsaScheme) generate() (public, private []byte, err error) {
	key, err := ecdsa.GenerateKey(c.curve, rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	defer destroyECDSA(key)
	if public, err = key.PublicKey.Bytes(); err != nil {
		return nil, nil, err
	}
	private, err = key.Bytes()
	return public, private, err
}

func (c *ecdsaScheme) private(encoded []byte) (signer, error) {
	if len(encoded) != c.order {
		return nil, errors.New("has the wrong length for the curve")
	}
	key, err := ecdsa.ParseRawPrivateKey(c.curve, encoded)
	if err != nil {
		return nil, errors.New("is not a valid scalar for the curve")
	}
	return &ecdsaPrivate{scheme: c, key: key}, nil
}

func (c *ecdsaScheme) public(encoded []byte) (verifier, error) {
	key, err := ecdsa.ParseUncompressedPublicKey(c.curve, encoded)
	if err != nil {
		return nil, errors.New("is not an uncompressed point on the curve")
	}
	return &ecdsaPublic{scheme: c, key: key}, nil
}

func (c *ecdsaScheme) resolveOptions(op string, o Options) (settings, error) {
	if o.Padding != PaddingDefault {
		return settings{}, malformed(op, "padding", onlyRSA)
	}
	s, err := prehashSettings(op, o, c.hash)
	s.raw = o.Format == FormatRaw
	return s, err
}

type ecdsaPrivate struct {
	scheme *ecdsaScheme
	key    *ecdsa.PrivateKey
}

func (k *ecdsaPrivate) sign(message []byte, s settings) ([]byte, error) {
	var buf [sha512.Size]byte
	der, err := ecdsa.SignASN1(rand.Reader, k.key, s.digest(&buf, message))
	if err != nil || !s.raw {
		return der, err
	}
	return k.scheme.rawFromDER(der)
}

func (k *ecdsaPrivate) public() ([]byte, error) { return k.key.PublicKey.Bytes() }

func (k *ecdsaPrivate) destroy() { destroyECDSA(k.key) }

func destroyECDSA(key *ecdsa.PrivateKey) {
	clear(key.D.Bits()) //nolint:staticcheck // SA1019: the only way to zeroize the scalar
}

type ecdsaPublic struct {
	scheme *ecdsaScheme
	key    *ecdsa.PublicKey
}

func (k *ecdsaPublic) verify(message, signature []byte, s settings) bool {
	if s.raw {
		der, err := k.scheme.derFromRaw(signature)
		if err != nil {
			return false
		}
		signature = der
	}
	var buf [sha512.Size]byte
	// VerifyASN1 requires strict DER and checks the range of r and s.
	return ecdsa.VerifyASN1(k.key, s.digest(&buf, message), signature)
}

// rawFromDER converts a newly created DER signature to r || s.
func (c *ecdsaScheme) rawFromDER(der []byte) ([]byte, error) {
	var inner cryptobyte.String
	var r, s []byte
	input := cryptobyte.String(der)
	if !input.ReadASN1(&inner, asn1.SEQUENCE) || !input.Empty() ||
		!inner.ReadASN1Integer(&r) || !inner.ReadASN1Integer(&s) || !inner.Empty() ||
		len(r) > c.order || len(s) > c.order {
		return nil, errors.New("unexpected ECDSA signature encoding")
	}
	raw := make([]byte, 2*c.order)
	copy(raw[c.order-len(r):], r)
	copy(raw[2*c.order-len(s):], s)
	return raw, nil
}

// derFromRaw converts r || s to DER. It validates only the length.
func (c *ecdsaScheme) derFromRaw(raw []byte) ([]byte, error) {
	if len(raw) != 2*c.order {
		return nil, errors.New("has the wrong length for a raw signature on the curve")
	}
	b := cryptobyte.NewFixedBuilder(make([]byte, 0, 2*c.order+9)) // 9 bytes cover the DER headers and leading zeros
	b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
		b.AddASN1BigInt(new(big.Int).SetBytes(raw[:c.order]))
		b.AddASN1BigInt(new(big.Int).SetBytes(raw[c.order:]))
	})
	return b.Bytes()
}
