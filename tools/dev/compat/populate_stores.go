package compat

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"

	"cryptoserve/softhsm"
)

// keyStoreDir holds the SoftHSM2 store and the PIN of a key store, in the node archive of releases from v4 on.
const keyStoreDir = "key-store"

// moduleMark is the placeholder for the path of the SoftHSM2 library in archived configuration files.
const moduleMark = "@MODULE@"

const keyStoreSettings = `
hsm:
  stores:
  - {name: pki, module: %q, token: pki, pin_file: %q, tenants: [default], env: [%q]}
`

// createKeyStore creates a PKCS#11 token with key pairs to adopt, and adds it to the configuration of the node in dir.
func (r Recorder) createKeyStore(ctx context.Context, dir string) error {
	store, err := softhsm.Create(filepath.Join(dir, keyStoreDir))
	if err != nil {
		return err
	}
	util := func(args ...string) error {
		c := exec.CommandContext(ctx, "softhsm2-util", args...) // #nosec G204 -- a random PIN and the recorder's files
		c.Env = append(os.Environ(), store.Env()...)
		if out, err := c.CombinedOutput(); err != nil {
			return fmt.Errorf("softhsm2-util %s: %w: %s", args[0], err, out)
		}
		return nil
	}
	pin, pinFile := rand.Text(), filepath.Join(store.Dir(), "pin")
	first, firstErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	second, secondErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	third, thirdErr := rsa.GenerateKey(rand.Reader, 2048)
	if err := errors.Join(firstErr, secondErr, thirdErr, os.WriteFile(pinFile, []byte(pin), 0o600),
		util("--init-token", "--free", "--label", "pki", "--pin", pin, "--so-pin", rand.Text())); err != nil {
		return err
	}
	for i, key := range []any{first, second, third} {
		id, file := fmt.Sprintf("%02d", i+1), filepath.Join(r.Work, "adopted.pem")
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err := errors.Join(err, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600),
			util("--import", file, "--token", "pki", "--pin", pin, "--label", "key-"+id, "--id", id)); err != nil {
			return err
		}
	}
	module, err := softhsm.Library()
	if err != nil {
		return err
	}
	return editConfig(dir, "\nhsm:\n", fmt.Sprintf(keyStoreSettings, module, pinFile, store.Env()[0]))
}

// relocateKeyStore updates the path in the SoftHSM2 configuration of an unpacked key store, if dir has one.
func relocateKeyStore(dir string) error {
	if _, err := softhsm.Open(filepath.Join(dir, keyStoreDir)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// adoptedKeys adopts an ECDSA key with two versions and an RSA key. It must run while the tenant has one administrator,
// because an adoption then needs no approval.
func (m *populator) adoptedKeys() {
	for _, a := range []object{
		{"name": "adopted-ec", "algorithm": "ECDSA-P256", "uri": "pkcs11:object=key-01"},
		{"name": "adopted-ec", "algorithm": "ECDSA-P256", "uri": "pkcs11:id=%02"},
		{"name": "adopted-rsa", "algorithm": "RSA-PSS-2048", "uri": "pkcs11:object=key-03"},
	} {
		m.do("owner", http.MethodPost, "/api/v1/key-adoptions", with(with(a, "context", "general"), "store", "pki"))
		m.useKey("signature", stringAt(a, "name"))
	}
	// Verification uses the stored public key, so only a new signature reaches the key store.
	for _, key := range []string{"adopted-ec", "adopted-rsa"} {
		body := object{"key": key, "message": b64("message for " + key)}
		m.record("adopted key", key, "application", http.MethodPost, cryptoPath+"sign", body,
			pick(m.do("application", http.MethodPost, cryptoPath+"sign", body), "key_id"))
		m.last().partial, m.last().AwaitsKeyStore = true, true
	}
}
