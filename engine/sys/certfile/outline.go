package certfile

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Outline has the fields of a certificate that is only stored for others. Unlike crypto/x509, its parser accepts
// negative serial numbers, unknown curves and irregular extensions, which exist in real trust stores.
type Outline struct {
	DER, Subject, Issuer []byte
	PublicKey            []byte // the bit string of the SubjectPublicKeyInfo
	NotBefore, NotAfter  time.Time
}

// ParseOutline parses a certificate in DER.
func ParseOutline(der []byte) (Outline, error) {
	type algorithm struct{ ID asn1.ObjectIdentifier }
	var c struct {
		Signed struct {
			Version   int `asn1:"optional,explicit,default:0,tag:0"`
			Serial    asn1.RawValue
			Algorithm algorithm
			Issuer    asn1.RawValue
			Validity  struct{ NotBefore, NotAfter time.Time }
			Subject   asn1.RawValue
			Key       struct {
				Algorithm algorithm
				Bits      asn1.BitString
			}
		}
		Algorithm algorithm
		Signature asn1.BitString
	}
	rest, err := asn1.Unmarshal(der, &c)
	s := &c.Signed
	if err != nil || len(rest) > 0 || s.Serial.Tag != asn1.TagInteger || s.Issuer.Tag != asn1.TagSequence ||
		s.Subject.Tag != asn1.TagSequence || len(s.Key.Bits.Bytes) == 0 {
		return Outline{}, errors.New("not an X.509 certificate")
	}
	return Outline{
		DER: der, Subject: s.Subject.FullBytes, Issuer: s.Issuer.FullBytes, PublicKey: s.Key.Bits.Bytes,
		NotBefore: s.Validity.NotBefore, NotAfter: s.Validity.NotAfter,
	}, nil
}

// ParseOutlines parses a leaf in PEM and its issuers, each of which follows a certificate that it issued. Its errors
// complete a sentence about the input, and quote nothing from it.
func ParseOutlines(text []byte, maxCertificates, maxBytes int) (chain []Outline, _ error) {
	blocks := bytes.Count(text, []byte("-----BEGIN")) // pem.Decode skips malformed ones
	if blocks == 0 || blocks > maxCertificates {
		return nil, fmt.Errorf("must contain 1 to %d certificates in PEM", maxCertificates)
	}
	for i := range blocks {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil || block.Type != "CERTIFICATE" {
			return nil, errors.New("must contain only complete CERTIFICATE blocks; remove any private key")
		}
		c, err := ParseOutline(block.Bytes)
		if err != nil || len(c.DER) > maxBytes {
			return nil, fmt.Errorf("block %d must be an X.509 certificate of at most %d bytes", i+1, maxBytes)
		}
		if i > 0 && !slices.ContainsFunc(chain, c.issued) {
			return nil, fmt.Errorf("certificate %d issued none of those before it; list each issuer after its subject", i+1)
		}
		chain = append(chain, c)
	}
	return chain, nil
}

// issued is like signed, but compares only the names if crypto/x509 cannot parse both certificates.
func (o Outline) issued(child Outline) bool {
	issuer, issuerErr := x509.ParseCertificate(o.DER)
	c, err := x509.ParseCertificate(child.DER)
	if issuerErr != nil || err != nil {
		return sameName(o.Subject, child.Issuer)
	}
	return signed(issuer, c)
}

// Names returns the subject alternative names, or nothing if crypto/x509 cannot parse the certificate.
func (o Outline) Names() []string {
	c, err := x509.ParseCertificate(o.DER)
	if err != nil {
		return nil
	}
	names := slices.Concat(c.DNSNames, c.EmailAddresses)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	for _, u := range c.URIs {
		names = append(names, u.String())
	}
	return names
}
