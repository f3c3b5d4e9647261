package signature

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"errors"

	"golang.org/x/crypto/cryptobyte"
	der "golang.org/x/crypto/cryptobyte/asn1"

	"cryptoserve/engine/crypto/algs"
)

// OIDs for unrestricted RSA keys, RSASSA-PSS keys (RFC 4055 section 1.2) and MGF1.
var (
	oidRSA  = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 1}
	oidPSS  = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 10}
	oidMGF1 = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 8}
)

// pssHashes maps OIDs to the hash functions that an RSA-PSS key may be restricted to (RFC 4055 section 2.1, RFC 8702
// section 2).
var pssHashes = map[string]algs.Name{
	"2.16.840.1.101.3.4.2.1":  algs.SHA256,
	"2.16.840.1.101.3.4.2.2":  algs.SHA384,
	"2.16.840.1.101.3.4.2.3":  algs.SHA512,
	"2.16.840.1.101.3.4.2.8":  algs.SHA3_256,
	"2.16.840.1.101.3.4.2.9":  algs.SHA3_384,
	"2.16.840.1.101.3.4.2.10": algs.SHA3_512,
}

// OnlyHash returns the hash function that a PKCS#8 id-RSASSA-PSS key is restricted to (RFC 4055 section 3.1), or "" if
// the key is unrestricted. It returns fault.Malformed for a restriction that this package cannot honor, such as SHA-1
// or a salt longer than the hash.
func OnlyHash(key []byte) (algs.Name, error) {
	outer, err := parsePKCS8(key)
	if err != nil {
		return "", malformed("signature.OnlyHash", "private_key", err.Error())
	}
	hash, err := restriction(outer.oid, outer.parameters)
	if err != nil {
		return "", malformed("signature.OnlyHash", "private_key", err.Error())
	}
	return hash, nil
}

// PlainRSA rewrites an id-RSASSA-PSS SubjectPublicKeyInfo to use the identifier rsaEncryption. It also returns the hash
// function that the original key was restricted to, or "" if it was unrestricted. Other keys are returned unchanged.
func PlainRSA(spki []byte) (plain []byte, only algs.Name, err error) {
	const op, field = "signature.PlainRSA", "public_key"
	var body, algorithm cryptobyte.String
	var identifier asn1.ObjectIdentifier
	var key asn1.BitString
	input := cryptobyte.String(spki)
	if !input.ReadASN1(&body, der.SEQUENCE) || !input.Empty() || !body.ReadASN1(&algorithm, der.SEQUENCE) ||
		!algorithm.ReadASN1ObjectIdentifier(&identifier) || !body.ReadASN1BitString(&key) || !body.Empty() {
		return nil, "", malformed(op, field, "is not a DER-encoded SubjectPublicKeyInfo")
	}
	if !identifier.Equal(oidPSS) {
		return spki, "", nil
	}
	if only, err = restriction(identifier, algorithm); err != nil {
		return nil, "", malformed(op, field, err.Error())
	}
	var public *rsa.PublicKey
	if public, err = x509.ParsePKCS1PublicKey(key.RightAlign()); err == nil {
		plain, err = x509.MarshalPKIXPublicKey(public)
	}
	if err != nil {
		return nil, "", malformed(op, field, "does not contain an RSA key")
	}
	return plain, only, nil
}

// errRestricted reports RSASSA-PSS key restrictions that this package cannot honor.
var errRestricted = errors.New("is restricted to unsupported RSA-PSS parameters; the key must allow the same " +
	"SHA-2 or SHA-3 hash for the digest and MGF1, and a salt of the hash's length")

// restriction parses RSASSA-PSS-params (RFC 4055 section 3.1) and returns the hash function that they restrict the key
// to, or "" if the key is unrestricted.
func restriction(identifier asn1.ObjectIdentifier, parameters cryptobyte.String) (algs.Name, error) {
	if !identifier.Equal(oidPSS) || parameters.Empty() {
		return "", nil
	}
	var body, hash, mask, salt cryptobyte.String
	var hasHash, hasMask, hasSalt bool
	tag := func(n uint8) der.Tag { return der.Tag(n).ContextSpecific().Constructed() }
	if !parameters.ReadASN1(&body, der.SEQUENCE) || !parameters.Empty() ||
		!body.ReadOptionalASN1(&hash, &hasHash, tag(0)) || !body.ReadOptionalASN1(&mask, &hasMask, tag(1)) ||
		!body.ReadOptionalASN1(&salt, &hasSalt, tag(2)) || !body.SkipOptionalASN1(tag(3)) || !body.Empty() {
		return "", errors.New("has invalid RSASSA-PSS parameters")
	}
	if !hasHash || !hasMask { // omitted fields default to SHA-1
		return "", errRestricted
	}
	name, ok := hashIdentifier(hash)
	if !ok {
		return "", errRestricted
	}
	var generator cryptobyte.String
	var mgf asn1.ObjectIdentifier
	if !mask.ReadASN1(&generator, der.SEQUENCE) || !mask.Empty() || !generator.ReadASN1ObjectIdentifier(&mgf) || !mgf.Equal(oidMGF1) {
		return "", errRestricted
	}
	if other, ok := hashIdentifier(generator); !ok || other != name {
		return "", errRestricted
	}
	least := 20
	if hasSalt && (!salt.ReadASN1Integer(&least) || !salt.Empty()) || least > hashes[name].Size() {
		return "", errRestricted
	}
	return name, nil
}

// hashIdentifier parses a hash AlgorithmIdentifier, ignoring its parameters.
func hashIdentifier(input cryptobyte.String) (algs.Name, bool) {
	var algorithm cryptobyte.String
	var identifier asn1.ObjectIdentifier
	if !input.ReadASN1(&algorithm, der.SEQUENCE) || !input.Empty() || !algorithm.ReadASN1ObjectIdentifier(&identifier) {
		return "", false
	}
	name, ok := pssHashes[identifier.String()]
	return name, ok
}
