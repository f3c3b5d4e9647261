package signature

import (
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

func encodeASN1(t *testing.T, v any) []byte {
	t.Helper()
	b, err := asn1.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// sha returns the AlgorithmIdentifier of SHA-256, SHA-384 or SHA-512 for 1, 2 and 3.
func sha(t *testing.T, n int) []byte {
	t.Helper()
	return encodeASN1(t, pkix.AlgorithmIdentifier{
		Algorithm: asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, n}, Parameters: asn1.NullRawValue,
	})
}

// restrictedTo returns RSASSA-PSS-params as openssl genpkey writes them: RFC 4055 section 3.1.
func restrictedTo(t *testing.T, hash, mask []byte, salt int) []byte {
	t.Helper()
	var fields []asn1.RawValue
	field := func(tag int, content []byte) {
		fields = append(fields, asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: tag, IsCompound: true, Bytes: content})
	}
	if hash != nil {
		field(0, hash)
	}
	if mask != nil {
		field(1, encodeASN1(t, pkix.AlgorithmIdentifier{Algorithm: oidMGF1, Parameters: asn1.RawValue{FullBytes: mask}}))
	}
	field(2, encodeASN1(t, salt))
	return encodeASN1(t, fields)
}

// TestKeysForPSS: a key with the identifier made for RSA-PSS is taken for that and nothing else, with what it restricts.
func TestKeysForPSS(t *testing.T) {
	pair := testPair(t, algs.RSAPSS2048)
	key, err := x509.ParsePKCS1PrivateKey(pair.private)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		parameters []byte
		hash       algs.Name
		refused    bool
	}{
		"no restriction":            {},
		"SHA-256":                   {restrictedTo(t, sha(t, 1), sha(t, 1), 32), algs.SHA256, false},
		"SHA-384, any salt from 20": {restrictedTo(t, sha(t, 2), sha(t, 2), 20), algs.SHA384, false},
		"SHA-1, by default":         {restrictedTo(t, nil, nil, 20), "", true},
		"SHA-1 for the mask":        {restrictedTo(t, sha(t, 1), nil, 20), "", true},
		"two hashes":                {restrictedTo(t, sha(t, 1), sha(t, 3), 20), "", true},
		"longer salt":               {restrictedTo(t, sha(t, 1), sha(t, 1), 33), "", true},
		"something else":            {encodeASN1(t, "hello"), "", true},
	} {
		t.Run(name, func(t *testing.T) {
			algorithm := pkix.AlgorithmIdentifier{Algorithm: oidPSS, Parameters: asn1.RawValue{FullBytes: c.parameters}}
			private := encodeASN1(t, struct {
				Version   int
				Algorithm pkix.AlgorithmIdentifier
				Key       []byte
			}{0, algorithm, pair.private})
			public := encodeASN1(t, struct {
				Algorithm pkix.AlgorithmIdentifier
				Key       asn1.BitString
			}{algorithm, asn1.BitString{Bytes: pair.public, BitLength: 8 * len(pair.public)}})

			got, _, err := ImportPKCS8(algs.RSAPSS2048, private)
			if err != nil || string(got) != string(pair.public) {
				t.Fatalf("the key is not taken: %v", err)
			}
			if _, _, err := ImportPKCS8(algs.RSAPKCS12048, private); !errors.Is(err, fault.Malformed) {
				t.Errorf("it is taken for PKCS#1 v1.5: %v", err)
			}
			hash, err := OnlyHash(private)
			plain, same, publicErr := PlainRSA(public)
			if c.refused {
				if !errors.Is(err, fault.Malformed) || !errors.Is(publicErr, fault.Malformed) {
					t.Fatalf("got %v, %v, want Malformed for both keys", err, publicErr)
				}
				return
			}
			if err != nil || publicErr != nil || hash != c.hash || same != c.hash {
				t.Fatalf("%q, %v; %q, %v; want %q", hash, err, same, publicErr, c.hash)
			}
			if parsed, err := x509.ParsePKIXPublicKey(plain); err != nil || !parsed.(*rsa.PublicKey).Equal(&key.PublicKey) {
				t.Errorf("another public key, %v", err)
			}
		})
	}
}
