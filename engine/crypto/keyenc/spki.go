package keyenc

import (
	"bytes"
	"encoding/asn1"
	"encoding/pem"
	"errors"

	"golang.org/x/crypto/cryptobyte"
	der "golang.org/x/crypto/cryptobyte/asn1"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

const (
	// maxInput is the maximum size in bytes of an encoded public key. The largest key, ML-DSA-87, is 3.6 KiB as PEM.
	maxInput = 16 << 10

	pemType  = "PUBLIC KEY" // RFC 7468 section 13
	pemBegin = "-----BEGIN "
)

// MarshalSPKI encodes a canonical public key as a DER SubjectPublicKeyInfo (RFC 5280 section 4.1). It returns
// fault.Malformed if the key is invalid or the algorithm has no such encoding.
func MarshalSPKI(name algs.Name, public []byte) ([]byte, error) {
	const op = "keyenc.MarshalSPKI"
	k, err := findSPKIKind(op, name)
	if err != nil {
		return nil, err
	}
	if err := k.check(name, public); err != nil {
		return nil, malformed(op, "public_key", err.Error())
	}
	var b cryptobyte.Builder
	b.AddASN1(der.SEQUENCE, func(b *cryptobyte.Builder) {
		b.AddASN1(der.SEQUENCE, func(b *cryptobyte.Builder) {
			b.AddASN1ObjectIdentifier(k.oid)
			switch k.family {
			case familyEC:
				b.AddASN1ObjectIdentifier(k.curve)
			case familyRSA:
				b.AddASN1NULL()
			default: // no parameters
			}
		})
		b.AddASN1BitString(public)
	})
	out, err := b.Bytes()
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, "", err)
	}
	return out, nil
}

// ParseSPKI returns the canonical public key in a DER SubjectPublicKeyInfo. It accepts only the exact encoding that
// MarshalSPKI produces for the algorithm and otherwise returns fault.Malformed.
func ParseSPKI(name algs.Name, spki []byte) ([]byte, error) {
	const op = "keyenc.ParseSPKI"
	k, err := findSPKIKind(op, name)
	if err != nil {
		return nil, err
	}
	public, err := k.parse(name, spki)
	if err != nil {
		return nil, malformed(op, "public_key", err.Error())
	}
	return public, nil
}

func findSPKIKind(op string, name algs.Name) (kind, error) {
	k, err := find(op, name)
	if err == nil && k.family == familyRawOnly {
		err = malformed(op, "format", "is not supported for this algorithm; its public keys are available only in "+
			"raw form")
	}
	return k, err
}

func (k kind) parse(name algs.Name, spki []byte) ([]byte, error) {
	var body, algorithm cryptobyte.String
	var oid asn1.ObjectIdentifier
	var public []byte
	if len(spki) > maxInput {
		return nil, errors.New("is longer than 16 KiB")
	}
	input := cryptobyte.String(spki)
	if !input.ReadASN1(&body, der.SEQUENCE) || !input.Empty() ||
		!body.ReadASN1(&algorithm, der.SEQUENCE) || !algorithm.ReadASN1ObjectIdentifier(&oid) ||
		!body.ReadASN1BitStringAsBytes(&public) || !body.Empty() {
		return nil, errors.New("is not a DER-encoded SubjectPublicKeyInfo")
	}
	if !oid.Equal(k.oid) {
		return nil, errors.New("does not match the requested algorithm")
	}
	switch k.family {
	case familyEC:
		var curve asn1.ObjectIdentifier
		if !algorithm.ReadASN1ObjectIdentifier(&curve) || !curve.Equal(k.curve) {
			return nil, errors.New("does not use the named curve of the requested algorithm")
		}
	case familyRSA:
		var null cryptobyte.String
		if !algorithm.ReadASN1(&null, der.NULL) || !null.Empty() {
			return nil, errors.New("must have NULL algorithm parameters")
		}
	default: // no parameters
	}
	if !algorithm.Empty() {
		return nil, errors.New("has unexpected algorithm parameters")
	}
	if err := k.check(name, public); err != nil {
		return nil, err
	}
	return bytes.Clone(public), nil
}

// PEM encodes a canonical public key as a PUBLIC KEY block (RFC 7468 section 13). It returns the same errors as
// MarshalSPKI.
func PEM(name algs.Name, public []byte) ([]byte, error) {
	spki, err := MarshalSPKI(name, public)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: spki}), nil
}

// ParsePEM returns the canonical public key in text, which must be exactly one PUBLIC KEY block without headers,
// surrounded only by whitespace. Otherwise it returns fault.Malformed.
func ParsePEM(name algs.Name, text []byte) ([]byte, error) {
	const op = "keyenc.ParsePEM"
	k, err := findSPKIKind(op, name)
	if err != nil {
		return nil, err
	}
	reject := func(detail string) ([]byte, error) { return nil, malformed(op, "public_key", detail) }
	if len(text) > maxInput {
		return reject("is longer than 16 KiB")
	}
	// pem.Decode skips anything before the first valid block, so check for surrounding data here.
	text = bytes.TrimSpace(text)
	if !bytes.HasPrefix(text, []byte(pemBegin)) || bytes.Count(text, []byte(pemBegin)) != 1 {
		return reject("must be exactly one PEM block")
	}
	block, rest := pem.Decode(text)
	switch {
	case block == nil || len(rest) != 0:
		return reject("must be exactly one PEM block")
	case block.Type != pemType:
		return reject("must be a PEM block of type PUBLIC KEY")
	case len(block.Headers) != 0:
		return reject("must not have PEM headers")
	}
	public, err := k.parse(name, block.Bytes)
	if err != nil {
		return reject(err.Error())
	}
	return public, nil
}
