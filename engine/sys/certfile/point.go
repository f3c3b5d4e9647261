package certfile

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/asn1"
	"slices"
)

// UncompressPoint returns a copy of a PKCS#8 key. If it embeds its public key as a compressed or hybrid point (SEC 1
// section 2.3.3, ANSI X9.62), the copy has the uncompressed point, which importers expect. Any other input is unchanged,
// so that importers still reject a point of another key.
func UncompressPoint(der []byte) []byte {
	if key := keyWithCompressedPoint(der); key != nil {
		if uncompressed, err := x509.MarshalPKCS8PrivateKey(key); err == nil {
			return uncompressed
		}
	}
	return bytes.Clone(der)
}

func keyWithCompressedPoint(der []byte) *ecdsa.PrivateKey {
	embedded := embeddedPoint(der)
	if embedded == nil {
		return nil
	}

	key, ok := parseKey(der).(*ecdsa.PrivateKey)
	if !ok {
		return nil
	}
	point, err := key.PublicKey.Bytes()
	if err != nil {
		return nil
	}

	coordinates := point[1:]
	parity := point[len(point)-1] & 1
	compressed := slices.Concat([]byte{2 + parity}, coordinates[:len(coordinates)/2])
	hybrid := slices.Concat([]byte{6 + parity}, coordinates)
	if !bytes.Equal(embedded, compressed) && !bytes.Equal(embedded, hybrid) {
		return nil
	}
	return key
}

// embeddedPoint returns the public key in the ECPrivateKey (RFC 5915 section 3) of a version 1 PKCS#8 key, or nil.
func embeddedPoint(der []byte) []byte {
	var outer struct {
		Version        int
		Algorithm, Key asn1.RawValue
	}
	rest, err := asn1.Unmarshal(der, &outer)
	if err != nil || len(rest) > 0 || outer.Version != 0 {
		return nil
	}

	var inner struct {
		Version int
		Scalar  asn1.RawValue
		Curve   asn1.ObjectIdentifier `asn1:"optional,explicit,tag:0"`
		Point   asn1.BitString        `asn1:"explicit,tag:1"`
	}
	if !unmarshal(outer.Key.Bytes, &inner) {
		return nil
	}
	return inner.Point.RightAlign()
}
