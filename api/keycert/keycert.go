// Package keycert prepares and describes the certificates that are stored next to keys, for the CLI and the console.
package keycert

import (
	"crypto/x509"
	"encoding/pem"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/sys/userfile"
)

// Filter selects the certificates among a context's signing objects.
var Filter = client.ObjectFilter{Class: "certificate"}

// Describe returns the fields of a stored certificate. If it cannot be parsed, only ObjectID is set.
func Describe(o *wire.SigningObject) wire.KeyCertificate {
	c, err := certfile.ParseOutline(o.Certificate)
	if err != nil {
		return wire.KeyCertificate{ObjectID: o.ObjectID}
	}
	return wire.KeyCertificate{
		ObjectID: o.ObjectID, Subject: certfile.Name(c.Subject), Issuer: certfile.Name(c.Issuer), Names: c.Names(),
		NotBefore: c.NotBefore.UTC().Format(time.RFC3339), NotAfter: c.NotAfter.UTC().Format(time.RFC3339),
	}
}

// Results of Status.
const (
	Valid       = "valid"
	NotYetValid = "not yet valid"
	ExpiresSoon = "expires soon"
	Expired     = "expired"
	Unknown     = "unknown"
)

// Status describes a certificate's validity. It expires soon in the last third of its lifetime, but at most 30 days.
func Status(c *wire.KeyCertificate, now time.Time) string {
	start, startErr := time.Parse(time.RFC3339, c.NotBefore)
	end, endErr := time.Parse(time.RFC3339, c.NotAfter)
	switch {
	case startErr != nil || endErr != nil:
		return Unknown
	case now.After(end):
		return Expired
	case now.Before(start):
		return NotYetValid
	case end.Sub(now) < min(30*24*time.Hour, end.Sub(start)/3):
		return ExpiresSoon
	}
	return Valid
}

// Chain returns the leaf in a file and its issuers as PEM, and describes the certificates that it skips. The text
// never contains anything else from the file. parse is one of the parsers of package certfile.
func Chain(data []byte, parse func([]byte) ([]*x509.Certificate, error)) (text string, skipped []string, _ error) {
	certificates, err := parse(data)
	if err != nil {
		if text = irregularChain(data); text != "" {
			return text, nil, nil
		}
		return "", nil, err
	}
	kept, skipped, err := certfile.Bundle(certificates, time.Now())
	return string(certfile.EncodePEM(kept...)), skipped, err
}

// irregularChain reads certificates that crypto/x509 rejects: one in DER, or an ordered chain in PEM. It returns "" for
// any other input.
func irregularChain(data []byte) (text string) {
	const anyLength = 100 // the server has a lower limit
	var chain []certfile.Outline
	if c, err := certfile.ParseOutline(data); err == nil {
		chain = append(chain, c)
	} else if decoded, err := userfile.Text(data); err == nil {
		chain, _ = certfile.ParseOutlines(decoded, anyLength, keys.MaxCertificateBytes) // nil after an error
	}
	for _, c := range chain {
		text += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.DER}))
	}
	return text
}
