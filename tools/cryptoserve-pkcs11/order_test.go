package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"slices"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/api/wire"
)

// TestRenewedIssuerIsFoundFirst adds the renewed issuer after the first page, and after the others have their handles.
func TestRenewedIssuerIsFoundFirst(t *testing.T) {
	s := newSite(t, releaseLibrary, "")
	k, now := s.login(), time.Now()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	add := func(label string, firstDay, lastDay, copies int) {
		c := &x509.Certificate{
			Subject: pkix.Name{CommonName: "ca"}, NotBefore: now.AddDate(0, 0, firstDay), NotAfter: now.AddDate(0, 0, lastDay),
		}
		der := must(x509.CreateCertificate(rand.Reader, c, c, key.Public(), key))
		for range copies {
			s.locked(func() { s.add(wire.SigningObject{Class: classCertificate, Label: label, Certificate: der}) })
		}
	}

	add("future", 1, 2000, 1)
	add("short", -1, 10, 1)
	add("long", -9, 900, 1)
	add("expired", -9, -1, firstPage)
	subject := k.read(k.find()[0], pkcs11.CKA_SUBJECT)
	add("renewed", -2, 900, 1)

	want := []string{"renewed", "long", "short", "future", "expired"}
	for _, search := range [][]any{nil, {pkcs11.CKA_CLASS, pkcs11.CKO_CERTIFICATE, pkcs11.CKA_SUBJECT, subject}} {
		var labels []string
		for _, o := range k.find(search...) {
			labels = append(labels, string(k.read(o, pkcs11.CKA_LABEL)))
		}
		if got := slices.Compact(labels); !slices.Equal(got, want) {
			t.Errorf("the search %v found %q, want %q", search, got, want)
		}
	}
}
