package certfile

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"strings"
	"testing"
)

func TestRequest(t *testing.T) {
	key, text, err := NewClientKey(P256, "")
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	der, plain := block.Bytes, string(text)
	utf16 := []byte{0xff, 0xfe}
	for _, b := range text {
		utf16 = append(utf16, b, 0)
	}
	for name, data := range map[string]string{
		"PEM": plain, "DER": string(der), "base64": base64.StdEncoding.EncodeToString(der), "UTF-16": string(utf16),
		"BOM and CRLF":     "\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n"),
		"Windows label":    strings.ReplaceAll(plain, "CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST"),
		"surrounding text": "Please sign this:\n" + plain + "Thanks", "one line": strings.ReplaceAll(plain, "\n", " "),
		"twice": plain + plain,
	} {
		if got, err := Request([]byte(data)); err != nil || !bytes.Equal(got.Raw, der) || got.CheckSignature() != nil {
			t.Errorf("%s: got error %v, want the original request with a valid signature", name, err)
		}
	}

	signer, err := Key(key, nil)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, signer.Public(), signer)
	if err != nil {
		t.Fatal(err)
	}
	_, other, err := NewClientKey(P256, "other")
	if err != nil {
		t.Fatal(err)
	}
	keyBlock, _ := pem.Decode(key)
	for name, c := range map[string]struct {
		data string
		want error
	}{
		"empty": {"", ErrNoRequest}, "key": {string(key), errRequestWithKey}, "with key": {plain + string(key), errRequestWithKey},
		"DER key": {string(keyBlock.Bytes), errRequestWithKey}, "certificate": {string(certificate), errNotRequest},
		"two": {plain + string(other), errSeveralRequests}, "truncated": {plain[:len(plain)/2], ErrMalformed},
		"truncated DER": {string(der[:len(der)-1]), ErrMalformed},
	} {
		if _, err := Request([]byte(c.data)); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
