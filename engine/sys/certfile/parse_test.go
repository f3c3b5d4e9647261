package certfile

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/smallstep/pkcs7"
	"golang.org/x/text/encoding/unicode"
	"software.sslmate.com/src/go-pkcs12"
)

func block(label string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der}))
}

func password(p string) Password { return func() (string, error) { return p, nil } }

// formats returns one chain in each supported format. Encrypted files have the password "secret".
func formats() (files map[string]string, leaf, root *pair) {
	root = issue("root", nil, nil)
	leaf = issue("leaf", root, nil)
	a, b := block("CERTIFICATE", leaf.Raw), block("CERTIFICATE", root.Raw)
	der := slices.Concat(leaf.Raw, root.Raw)
	p7 := must(pkcs7.DegenerateCertificate(der))
	issuers := list{root.certificate}
	p12 := must(pkcs12.Modern2023.Encode(leaf.key, leaf.certificate, issuers, "secret"))
	return map[string]string{
		"PEM":                 a + b,
		"no line break":       strings.TrimSpace(a) + b,
		"one line":            strings.ReplaceAll(a+b, "\n", " "),
		"CR":                  strings.ReplaceAll(a+b, "\n", "\r"),
		"joined BOMs":         "\ufeff" + a + "\ufeff" + b,
		"UTF-16":              must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(a + b)),
		"comments":            "0: M\xfcller\n" + a + block("X509 CRL", []byte("x")) + b + a,
		"DER":                 string(der),
		"PKCS#7":              string(p7),
		"PKCS#7 PEM":          block("PKCS7", p7),
		"PKCS#7 mislabeled":   block("CERTIFICATE", p7),
		"PKCS#7 base64":       base64.StdEncoding.EncodeToString(p7) + "\r\n",
		"PKCS#12":             string(p12),
		"PKCS#12 base64":      base64.StdEncoding.EncodeToString(p12),
		"PKCS#12 legacy":      string(must(pkcs12.LegacyRC2.Encode(leaf.key, leaf.certificate, issuers, "secret"))),
		"PKCS#12 unencrypted": string(must(pkcs12.Passwordless.Encode(leaf.key, leaf.certificate, issuers, ""))),
		"Java trust store": string(must(pkcs12.Modern2023.EncodeTrustStore(list{leaf.certificate, root.certificate},
			"secret"))),
	}, leaf, root
}

func TestParseFormats(t *testing.T) {
	files, leaf, root := formats()
	for name, text := range files {
		data := []byte(text)
		f, err := Parse(data, password("secret"))
		clear(data)
		if err != nil || !slices.EqualFunc(f.Certificates, list{leaf.certificate, root.certificate}, (*certificate).Equal) {
			t.Errorf("%s: %d certificates, %v", name, len(f.Certificates), err)
		}
		if leaf.key.Equal(f.Key) != strings.HasPrefix(name, "PKCS#12") {
			t.Errorf("%s: key of type %T", name, f.Key)
		}
	}
	if _, err := Parse([]byte(files["PKCS#12"]), password("secret \n")); err != nil {
		t.Errorf("password with trailing whitespace: %v", err)
	}
	for _, p := range []Password{nil, password("wrong")} {
		if _, err := Parse([]byte(files["PKCS#12"]), p); !errors.Is(err, ErrPassword) {
			t.Errorf("without the password: %v", err)
		}
	}
	key := must(x509.MarshalECPrivateKey(leaf.key))
	for _, text := range []string{files["PKCS#12 unencrypted"], files["PEM"] + block("EC PRIVATE KEY", key)} {
		if _, err := PublicCertificates([]byte(text)); !errors.Is(err, ErrNotPublic) {
			t.Errorf("private key from the network: %v", err)
		}
	}
	for _, text := range []string{string(key), block("EC PARAMETERS", []byte{6}) + block("EC PRIVATE KEY", key)} {
		if got, err := Key([]byte(text), nil); !leaf.key.Equal(got) {
			t.Errorf("SEC 1 key: %v", err)
		}
	}
	if _, err := Key([]byte(block("ENCRYPTED PRIVATE KEY", key)), nil); !errors.Is(err, ErrEncryptedKey) {
		t.Errorf("encrypted key: %v", err)
	}
}

func TestParseNamesDamagedBlocks(t *testing.T) {
	c := issue("root", nil, nil)
	good := block("CERTIFICATE", c.Raw)
	for name, bad := range map[string]string{
		"no END":      good[:100],
		"no BEGIN":    "-----END CERTIFICATE-----",
		"not base64":  good[:50] + "!" + good[50:],
		"truncated":   block("CERTIFICATE", c.Raw[:90]),
		"empty":       block("CERTIFICATE", nil),
		"bad PKCS#7":  block("CERTIFICATE", []byte{0x30, 3, 6, 1, 1}),
		"trust flags": block("TRUSTED CERTIFICATE", c.Raw),
	} {
		got, err := Certificates([]byte("\n\n"+bad+good), nil)
		if len(got) != 1 || !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), "line 3") {
			t.Errorf("%s: %d certificates, %v", name, len(got), err)
		}
	}
	for _, text := range []string{"", "0", "text"} {
		if _, err := Certificates([]byte(text), nil); !errors.Is(err, ErrNoCertificate) {
			t.Errorf("%q: got %v, want ErrNoCertificate", text, err)
		}
	}
}

func TestParseSkipsCommentedBlocks(t *testing.T) {
	trusted, disabled := block("CERTIFICATE", issue("a", nil, nil).Raw), block("CERTIFICATE", issue("b", nil, nil).Raw)
	for _, c := range []struct {
		text string
		want error
	}{
		{"# " + strings.ReplaceAll(disabled, "\n", "\n# ") + "\n", nil},
		{strings.ReplaceAll("#"+disabled, "\n-----END", "\n#-----END"), nil},
		{"#" + disabled, ErrMalformed},
	} {
		if got, err := Certificates([]byte(c.text+trusted), nil); len(got) != 1 || !errors.Is(err, c.want) {
			t.Errorf("%q: %d certificates, %v", c.text, len(got), err)
		}
	}
}

func FuzzPublicCertificates(f *testing.F) {
	files, _, _ := formats()
	for _, text := range files {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		certificates, err := PublicCertificates(data)
		if err != nil {
			return
		}
		if again, err := PublicCertificates(EncodePEM(certificates...)); len(again) != len(certificates) {
			t.Errorf("%d of %d certificates survive encoding: %v", len(again), len(certificates), err)
		}
	})
}
