package keycert

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/certfile"
)

func TestStatus(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	day := func(n int) string { return now.AddDate(0, 0, n).Format(time.RFC3339) }
	for days, want := range map[[2]int]string{
		{-300, 31}: Valid, {-300, 29}: ExpiresSoon, {-1, 5}: Valid, {-5, 1}: ExpiresSoon, {-9, -1}: Expired,
		{1, 9}: NotYetValid,
	} {
		if got := Status(&wire.KeyCertificate{NotBefore: day(days[0]), NotAfter: day(days[1])}, now); got != want {
			t.Errorf("%v: got %q, want %q", days, got, want)
		}
	}
	if c := Describe(&wire.SigningObject{ObjectID: "cert_1"}); c.ObjectID != "cert_1" || Status(&c, now) != Unknown {
		t.Errorf("a damaged certificate: %+v", c)
	}
}

func TestIrregularCertificate(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7abc), Subject: pkix.Name{CommonName: "old"}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	der = bytes.Replace(der, []byte{2, 2, 0x7a, 0xbc}, []byte{2, 2, 0xfa, 0xbc}, 1) // a negative serial number
	want := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	for _, data := range []string{string(der), "\ufeffa comment\r\n" + want} {
		if got, _, err := Chain([]byte(data), certfile.PublicCertificates); got != want {
			t.Errorf("got %q, %v", got, err)
		}
	}
	private := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	if got, _, err := Chain(append(private, want...), certfile.PublicCertificates); got != "" || err == nil {
		t.Errorf("with a private key: got %q, %v", got, err)
	}
	if got := Describe(&wire.SigningObject{Certificate: der}).Subject; got != "CN=old" {
		t.Errorf("got the subject %q", got)
	}
}
