package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/sys/yamlfile"
)

func TestReadClusterSettingsInlinesFiles(t *testing.T) {
	public, key, keyErr := ed25519.GenerateKey(rand.Reader)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, certErr := x509.CreateCertificate(rand.Reader, template, template, public, key)
	keyDER, encodeErr := x509.MarshalPKCS8PrivateKey(key)
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	keyPEM := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	dir := t.TempDir()
	write := func(name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) }
	if err := errors.Join(keyErr, certErr, encodeErr, write("ca.der", string(der)),
		write("client.pem", keyPEM+certificate), write("token", "\ufeffs3cret\r\n")); err != nil {
		t.Fatal(err)
	}

	got, err := readClusterSettings(map[string]any{"audit": map[string]any{"sinks": []any{map[string]any{
		"ca_file": "ca.der", "certificate_file": "client.pem", "key_file": "client.pem",
		"token_file": filepath.Join(dir, "token"),
	}}}}, dir)
	want := clustersettings.Values{"audit.sinks": []any{map[string]any{
		"ca": certificate, "certificate": certificate, "key": keyPEM, "token": "s3cret",
	}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the files were not inlined as PEM and text; error: %v", err)
	}

	for want, document := range map[string]map[string]any{
		"metrics.token_file: cannot read the file": {"metrics.token_file": "s3cret"},
		"audit.sinks[0].ca_file: the file":         {"audit.sinks": []any{map[string]any{"ca_file": "token"}}},
		"data_dir: is not a cluster setting":       {"data_dir": "/data"},
	} {
		_, err := readClusterSettings(document, dir)
		_, hasKey := errors.AsType[*yamlfile.Error](err)
		if !hasKey || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("error %v, want one that starts with %q and omits the secret", err, want)
		}
	}
}

func TestSettingsFilesAreCombined(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"a": "audit: {keep: 9d}", "b": "\naudit: {searchable: 1d}", "c": "audit.keep: 8d", "d": "version: 2"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	values, origins, err := new(app).readSettingsFiles(t.Context(), filesFlag{"a", "b"})
	if place := origins.describe("audit.searchable"); err != nil || len(values) != 2 || place != " (b, line 2)" {
		t.Errorf("got %v, %q, %v, want 2 values, with audit.searchable from b, line 2", values, place, err)
	}
	for name, want := range map[string]string{"c": "line 1: audit.keep: is already set in a", "d": "version: must be 1"} {
		if _, _, err := new(app).readSettingsFiles(t.Context(), filesFlag{"a", name}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestKeySetWithDuplicateMemberIsRejected(t *testing.T) {
	o := issuerKeysOption{file: filepath.Join(t.TempDir(), "jwks.json")}
	if err := os.WriteFile(o.file, []byte(`{"keys": [{}, {"d": "private"}], "keys": [{}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := o.read(nil); !strings.Contains(fmt.Sprint(err), `duplicate field "keys"`) {
		t.Errorf("got %v, want an error for the duplicate field keys", err)
	}
}
