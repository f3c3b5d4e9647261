package certfile

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"math/big"
	"testing"
)

// FuzzOutline checks that ParseOutline agrees with crypto/x509 on the certificates that both accept.
func FuzzOutline(f *testing.F) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7abc)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		f.Fatal(err)
	}
	negativeSerial := bytes.Replace(der, []byte{0x7a, 0xbc}, []byte{0x8a, 0xbc}, 1)
	for _, seed := range [][]byte{der, negativeSerial} {
		if _, err := ParseOutline(seed); err != nil {
			f.Fatal(err)
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, der []byte) {
		o, outlineErr := ParseOutline(der)
		c, err := x509.ParseCertificate(der)
		if err == nil && outlineErr == nil && (!bytes.Equal(o.Subject, c.RawSubject) || !bytes.Equal(o.Issuer, c.RawIssuer)) {
			t.Errorf("the names differ: %+v", o)
		}
	})
}
