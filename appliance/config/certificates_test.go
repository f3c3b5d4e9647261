package config

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/sys/certfile"
	"cryptoserve/tools/dev/testenv"
)

// setEveryString gives each list one entry, and sets each string setting to path if it names a file, and else to text.
func setEveryString(v reflect.Value, key, path, text string) {
	switch v.Kind() {
	case reflect.String:
		if strings.HasSuffix(key, "_file") {
			text = path
		}
		v.SetString(text)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setEveryString(v.Elem(), key, path, text)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setEveryString(v.Index(0), key, path, text)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				key, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
				setEveryString(value, key, path, text)
			}
		}
	default:
	}
}

// Every file, PEM content and setting with a suggestive name counts as a certificate unless it is known not to be one.
func TestEveryCertificateSettingIsListed(t *testing.T) {
	testenv.Convention(t)
	suggestive := regexp.MustCompile(`_file|cert|[._](cas?|pem|roots?|chain|bundle|anchors?)(\b|_)`)
	known := regexp.MustCompile(`\.key(_file)?$|^tls\.(client_certificates|default_certificate)$`)

	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{NotAfter: time.Unix(2e9, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	text := certfile.EncodePEM(&x509.Certificate{Raw: der})
	path := filepath.Join(t.TempDir(), "certificate.pem")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}

	var c Config
	setEveryString(reflect.ValueOf(&c).Elem(), "", path, string(text))
	listed := map[string]bool{ServerCertificateSetting: true}
	for _, found := range c.Certificates() {
		listed[found.Setting] = found.NotAfter.Equal(template.NotAfter)
	}
	if !listed["backup.targets[0].s3.ca"] {
		t.Fatalf("got %v, want the nested settings too", listed)
	}

	visitStrings(reflect.ValueOf(&c), "", func(setting, _ string) {
		content, _ := contentOf(setting)
		exempt := known.MatchString(setting) || secretSetting.MatchString(setting)
		want := (content.PEM || suggestive.MatchString(setting)) && !exempt
		if listed[setting] != want {
			t.Errorf("%s: listed = %t, want %t; extend certificateSetting or this test's exceptions", setting, !want, want)
		}
	})
}
