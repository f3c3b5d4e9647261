package kmipobjects

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
)

// The key pairs that can be generated, by length.
var (
	rsaSizes = map[uint32]algs.Name{2048: algs.RSA2048, 3072: algs.RSA3072, 4096: algs.RSA4096}
	curves   = map[uint32]elliptic.Curve{256: elliptic.P256(), 384: elliptic.P384(), 521: elliptic.P521()}
)

func isEC(a entity.ObjectAlgorithm) bool {
	return a == entity.ObjectEC || a == entity.ObjectECDSA || a == entity.ObjectECDH
}

// generatePair generates RSA keys in PKCS #1 form, and elliptic curve keys in PKCS #8 and X.509 form. All are approved
// services of the Go Cryptographic Module.
func (s *Service) generatePair(ctx context.Context, private, public *newObject) (err error) {
	var privateDER, publicDER []byte
	switch algorithm, length := private.Algorithm, private.Length; {
	case algorithm != public.Algorithm || length != public.Length:
		return malformed("the private key and the public key must have the same algorithm and length")
	case algorithm == entity.ObjectRSA && rsaSizes[length] != "":
		private.Format, public.Format = formatPKCS1, formatPKCS1
		publicDER, privateDER, err = s.generateRSA(ctx, rsaSizes[length])
	case isEC(algorithm) && curves[length] != nil:
		private.Format, public.Format = formatPKCS8, formatX509
		publicDER, privateDER, err = generateEC(curves[length])
	default:
		return detailed(ErrUnsupported, "a new key pair must be RSA with 2048, 3072 or 4096 bits, or on the curve P-256, P-384 or P-521")
	}
	private.material, private.Generated, private.UsageMask = sensitive.New(privateDER), true, cmp.Or(private.UsageMask, usageSign)
	public.material, public.Generated, public.UsageMask = sensitive.New(publicDER), true, cmp.Or(public.UsageMask, usageVerify)
	return err
}

func (s *Service) generateRSA(ctx context.Context, name algs.Name) (public, private []byte, err error) {
	end, err := s.config.SlowWork(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer end()
	return signature.Generate(name)
}

func generateEC(curve elliptic.Curve) (public, private []byte, err error) {
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	if err != nil {
		return nil, nil, fault.Wrap(fault.Internal, op, "", err)
	}
	public, publicErr := x509.MarshalPKIXPublicKey(&key.PublicKey)
	private, err = x509.MarshalPKCS8PrivateKey(key)
	return public, private, errors.Join(publicErr, err)
}

// The largest key that is parsed, which bounds the CPU time of parsing and using it. An 8192-bit RSA private key has
// about 4,700 bytes.
const (
	maxKeyBytes = 5 << 10
	maxRSABits  = 8192
)

// ParseKey parses a DER-encoded public or private key, and returns nil if that fails. It tries each encoding, because
// clients often confuse the key format types.
func ParseKey(t entity.ObjectType, der []byte) any {
	key, _ := detectKey(t, der)
	return key
}

// detectKey is like ParseKey, and also returns the key format type.
func detectKey(t entity.ObjectType, der []byte) (key any, format uint32) {
	type encoding struct {
		format uint32
		parse  func([]byte) (any, error)
	}
	encodings := []encoding{{formatX509, x509.ParsePKIXPublicKey}, {formatPKCS1, parser(x509.ParsePKCS1PublicKey)}}
	if t == entity.ObjectPrivateKey {
		encodings = []encoding{
			{formatPKCS8, x509.ParsePKCS8PrivateKey}, {formatPKCS1, parser(x509.ParsePKCS1PrivateKey)},
			{formatECPrivateKey, parser(x509.ParseECPrivateKey)},
		}
	}
	if len(der) > maxKeyBytes {
		return nil, 0
	}
	for _, e := range encodings {
		if key, err := e.parse(der); err == nil {
			return key, e.format
		}
	}
	return nil, 0
}

func parser[K any](parse func([]byte) (K, error)) func([]byte) (any, error) {
	return func(der []byte) (any, error) { return parse(der) }
}

// measureKey returns the length of an RSA or elliptic curve key, or 0 for any other value.
func measureKey(key any) (length int, isRSA bool) {
	switch key := key.(type) {
	case *rsa.PrivateKey:
		return key.N.BitLen(), true
	case *rsa.PublicKey:
		return key.N.BitLen(), true
	case *ecdsa.PrivateKey:
		return key.Params().BitSize, false
	case *ecdsa.PublicKey:
		return key.Params().BitSize, false
	default:
		return 0, false
	}
}
