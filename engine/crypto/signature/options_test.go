package signature

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

func parsedPair(t *testing.T, name algs.Name) (*PrivateKey, *PublicKey) {
	t.Helper()
	p := testPair(t, name)
	private, privateErr := ParsePrivate(name, p.private)
	public, publicErr := ParsePublic(name, p.public)
	if err := errors.Join(privateErr, publicErr); err != nil {
		t.Fatal(err)
	}
	return private, public
}

// The three algorithms share one test key, so each padding of RSA-2048 must match its single-padding algorithm.
func TestPaddingOption(t *testing.T) {
	message := []byte("message")
	private, public := parsedPair(t, algs.RSA2048)
	for padding, name := range map[Padding]algs.Name{
		PaddingDefault: algs.RSAPSS2048, PaddingPSS: algs.RSAPSS2048, PaddingPKCS1: algs.RSAPKCS12048,
	} {
		signed, err := private.Sign(message, Options{Padding: padding})
		if err != nil {
			t.Fatal(err)
		}
		_, single := parsedPair(t, name)
		if err := errors.Join(single.Verify(message, signed, Options{}), public.Verify(message, signed, Options{Padding: padding})); err != nil {
			t.Errorf("padding %d: %v", padding, err)
		}
		other := Options{Padding: PaddingPKCS1}
		if padding == PaddingPKCS1 {
			other.Padding = PaddingPSS
		}
		if err := public.Verify(message, signed, other); !errors.Is(err, ErrInvalid) {
			t.Errorf("padding %d verified with the other padding: %v", padding, err)
		}
		if err := single.Verify(message, signed, other); !errors.Is(err, fault.Malformed) {
			t.Errorf("%s with the other padding: %v", name, err)
		}
	}
}

func TestAnySaltOption(t *testing.T) {
	key, err := x509.ParsePKCS1PrivateKey(testPair(t, algs.RSA2048).private)
	if err != nil {
		t.Fatal(err)
	}
	digest := sha256.Sum256(nil)
	signed, err := rsa.SignPSS(rand.Reader, key, crypto.SHA256, digest[:], nil) // the longest salt
	if err != nil {
		t.Fatal(err)
	}
	_, public := parsedPair(t, algs.RSA2048)
	for _, allowed := range []bool{false, true} {
		if err := public.Verify(nil, signed, Options{AnySalt: allowed}); (err == nil) != allowed {
			t.Errorf("AnySalt %v: %v", allowed, err)
		}
	}
}

// An HSM always uses a salt of the digest's length.
func TestDigestRejectsOtherSaltLengths(t *testing.T) {
	for salt, want := range map[int]error{0: nil, 32: nil, 20: fault.Malformed} {
		if _, _, err := Digest(algs.RSA2048, nil, Options{SaltBytes: salt}); !errors.Is(err, want) {
			t.Errorf("%d bytes: got %v, want %v", salt, err, want)
		}
	}
}
