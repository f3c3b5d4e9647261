package jwks

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/record/entity"
)

// ed25519Members is the public key of RFC 8037 appendix A.2.
const ed25519Members = `"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"`

func keySet(keys ...string) string { return `{"keys":[{` + strings.Join(keys, "},{") + `}]}` }

// keySetCases maps documents to their number of usable keys, or -1 if they are invalid.
var keySetCases = map[string]int{
	keySet(ed25519Members): 1,
	keySet(ed25519Members+`,"use":"jwt-svid"`, ed25519Members+`,"use":"x509-svid"`):         1,
	keySet(ed25519Members+`,"key_ops":["verify"]`, ed25519Members+`,"key_ops":["wrapKey"]`): 1,
	keySet(`"kty":"AKP"`, ed25519Members):                                                   1,
	keySet(ed25519Members + `,"use":"enc"`):                                                 0,
	keySet(ed25519Members + `,"alg":"HS256"`):                                               0,
	keySet(`"kty":"RSA","e":"AQAB","n":"` + strings.Repeat("_", 170) + `8"`):                0, // 1024 bits
	keySet(ed25519Members + `,"d":"AA"`):                                                    -1,
	keySet(`"kty":"oct","k":"AA"`):                                                          -1,
	keySet(slices.Repeat([]string{ed25519Members}, entity.IssuerKeysMax+1)...):              -1,
	`{` + ed25519Members + `}`:                                                              -1,
	`{"keys":[]}`:                                                                           0,
	keySet(ed25519Members + `,"key_ops":1,"d":"AA"`):                                        -1,
	keySet(ed25519Members + `,"x5t":"a0b1","x5t#S256":"=","x5c":["AA"],"x5u":":","n":1`):    1,
	keySet(ed25519Members + `,"d":null,"use":null,"key_ops":[]`):                            1,
	`{"keys":[],"keys":[]}`:                                                                 -1,
}

func TestParse(t *testing.T) {
	for document, want := range keySetCases {
		keys, _, err := Parse([]byte(document))
		if (err != nil) != (want <= 0) || errors.Is(err, ErrNoKeys) != (want == 0) || len(keys) != max(want, 0) {
			t.Errorf("%.200s: %d keys, %v; want %d", document, len(keys), err, want)
		}
	}
}

func TestKeyEncodings(t *testing.T) {
	// The x coordinate of 379 times the generator starts with a zero byte.
	ec, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), append(make([]byte, 30), 1, 123))
	if err != nil {
		t.Fatal(err)
	}
	point, err := ec.PublicKey.Bytes()
	if err != nil || point[1] != 0 {
		t.Fatalf("point %x, %v", point, err)
	}
	n := bytes.Repeat([]byte{0xff}, 256)
	url, padded := base64.RawURLEncoding.EncodeToString, base64.StdEncoding.EncodeToString
	const rsaKey, ecKey = `"kty":"RSA","n":%q,"e":%q`, `"kty":"EC","crv":"P-256","x":%q,"y":%q`
	for canonical, variant := range map[string]string{
		fmt.Sprintf(rsaKey, url(n), "AQAB"): fmt.Sprintf(rsaKey, padded(append([]byte{0}, n...)), "AAEAAQ=="),
		fmt.Sprintf(ecKey, url(point[1:33]), url(point[33:])): fmt.Sprintf(ecKey,
			url(point[2:33]), padded(append([]byte{0}, point[33:]...))),
	} {
		keys, warnings, err := Parse([]byte(keySet(canonical, variant)))
		if len(keys) != 2 || !bytes.Equal(keys[0].PublicKey, keys[1].PublicKey) {
			t.Errorf("%s: %d keys, %q, %v", variant, len(keys), warnings, err)
		}
	}
}

func TestSkippedKeysAreNamed(t *testing.T) {
	for members, reason := range map[string]string{
		`"kty":"AKP"`:                                "kty or crv",
		ed25519Members + `,"use":"enc"`:              "use",
		ed25519Members + `,"alg":"RS256"`:            "alg",
		ed25519Members + `,"key_ops":["sign"]`:       "key_ops",
		`"kty":"RSA","e":"AQAB"`:                     "n is missing",
		`"kty":"RSA","e":"AQAB","n":"_w"`:            "the size of RSA-8",
		`"kty":"RSA","e":"AQ","n":"_w"`:              "the values",
		`"kty":"OKP","crv":"Ed25519","x":"AQ"`:       "the values",
		`"kty":"EC","crv":"P-256","x":"AQ","y":"AQ"`: "the values",
	} {
		members += `,"kid":"next"`
		want := `(kid "next"): ` + reason
		_, warnings, err := Parse([]byte(keySet(ed25519Members, members)))
		if err != nil || len(warnings) != 1 || !strings.HasPrefix(warnings[0], "skipped key 2 "+want) {
			t.Errorf("%s: got %q, %v, want one warning starting with %q", members, warnings, err, "skipped key 2 "+want)
		}
		if _, _, err := Parse([]byte(keySet(members))); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s alone: %v", members, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for document := range keySetCases {
		f.Add([]byte(document))
	}
	f.Fuzz(func(t *testing.T, document []byte) {
		keys, _, err := Parse(document)
		if len(keys) > entity.IssuerKeysMax || err != nil && keys != nil {
			t.Fatalf("%d keys, %v", len(keys), err)
		}
	})
}
