package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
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
