package certfile

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"os"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testkeys"
)

// opensslKeys returns key files from OpenSSL 3.0. Those whose names start alike hold the same key, and the password is
// "secret". Package x509 cannot parse Ed448, which stands for any such algorithm.
func opensslKeys(t testing.TB) (files map[string][]byte) {
	if err := json.Unmarshal(must(os.ReadFile("testdata/openssl.json")), &files); err != nil {
		t.Fatal(err)
	}
	return files
}

func TestPKCS8Formats(t *testing.T) {
	files := opensslKeys(t)
	delete(files, "pbes1.pem")
	files["ec.bundle.pem"] = append([]byte(block("CERTIFICATE", []byte("x"))), files["ec.sec1.pem"]...)
	files["ec.legacy-line.pem"] = bytes.ReplaceAll(files["ec.legacy-aes.pem"], []byte("\n"), []byte(" "))
	for name, data := range files {
		kind, _, _ := strings.Cut(name, ".")
		want, _ := pem.Decode(files[kind+".pem"])
		if got, err := PKCS8(data, password("secret")); !bytes.Equal(got, want.Bytes) {
			t.Errorf("%s: got another key, or %v", name, err)
		}
		plain := name == kind+".pem" || strings.Contains(name, "sec1") || strings.Contains(name, "bundle")
		for _, p := range []Password{nil, password("wrong")} {
			if _, err := PKCS8(data, p); plain && err != nil || !plain && !errors.Is(err, ErrKeyPassword) {
				t.Errorf("%s without its password: %v", name, err)
			}
		}
	}
	rsa := testkeys.RSA(2048, 0)
	got, err := PKCS8([]byte(block("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(rsa))), nil)
	if !bytes.Equal(got, must(x509.MarshalPKCS8PrivateKey(rsa))) {
		t.Errorf("PKCS#1: got another key, or %v", err)
	}
	if _, err := Key(files["ec.pbes2.pem"], password("secret")); err != nil {
		t.Errorf("Key with a password: %v", err)
	}
}

func TestPKCS8Errors(t *testing.T) {
	files := opensslKeys(t)
	for text, want := range map[string]error{
		string(files["ec.pem"]) + string(files["ec.sec1.pem"]): errSeveralKeys,
		string(files["ec.pem"][:100]):                          ErrMalformed,
		string(files["pbes1.pem"]):                             errKeyCipher,
		block("PUBLIC KEY", []byte("x")):                       errKeyFormat,
		"0123456789abcdef":                                     errKeyFormat,
	} {
		if _, err := PKCS8([]byte(text), password("secret")); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func FuzzPKCS8(f *testing.F) {
	for name, data := range opensslKeys(f) {
		if !strings.HasSuffix(name, ".p12") { // the library does not bound the iterations
			f.Add(data)
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if key, err := PKCS8(data, password("secret")); err == nil && !bytes.Equal(must(plainPKCS8(key)), key) {
			t.Error("the result is not PKCS#8")
		}
	})
}
