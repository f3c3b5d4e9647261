package compat

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keywrap"
)

const (
	keyImportsPath = "/api/v1/key-imports"

	// migrationSource is only recorded. Nothing connects to it.
	migrationSource = "https://vault.example.org/v1/"
)

// migratedSecret copies a secret, and updates the copy after its source has re-created it. The source's version 1 is
// then version 2 here.
func (m *populator) migratedSecret() {
	const importPath = storesPath + "/secret/import"
	original := func(created, value string) object {
		return object{
			"path": "migrated", "source": migrationSource + "secret", "source_name": "original",
			"created_at": created, "current_version": 1, "labels": []object{{"name": "team", "value": "web"}},
			"version": object{"version": 1, "created_at": created, "value": encode(object{"value": value})},
		}
	}

	m.do("owner", http.MethodPost, importPath, original("2020-01-02T03:04:05Z", "first"))
	update := with(original("2021-01-02T03:04:05Z", "re-created"), "update", true)
	m.do("owner", http.MethodPost, importPath, update)

	m.recordSecret("migrated?version=1", "first")
	m.recordSecret("migrated?version=2", "re-created")
	m.record("secret", "repeated migration", "owner", http.MethodPost, importPath, update,
		object{"changed": false, "version_offset": 1})
}

// migratedTransitKey copies a transit key with its source and its minimum version for encryption.
func (m *populator) migratedTransitKey() {
	const name, message = "migrated", "from before the migration"
	key := make([]byte, 32)
	rand.Read(key)

	keyImport := m.do("owner", http.MethodPost, keyImportsPath, object{})
	wrapped, err := wrapForImport(keyImport, key)
	m.check(err)

	path := keyImportsPath + "/" + stringAt(keyImport, "import_id")
	m.do("owner", http.MethodPost, path+"/transit", object{
		"name": name, "type": "aes256-gcm96", "source": migrationSource + "transit", "source_name": "original",
		"min_encryption_version": 1, "versions": []object{{"version": 1, "wrapped_key": wrapped}},
	})
	m.do("owner", http.MethodDelete, path, nil)

	ciphertext := "vault:v1:" + b64(m.encryptGCM(key, message))
	m.recordTransit("decrypt", name, object{"ciphertext": ciphertext}, object{"plaintext": b64(message)})
	m.recordOnly("transit", "vault", transitPath+"keys/"+name, object{"data": object{"min_encryption_version": 1}})
}

// wrapForImport wraps a key under the public key of a key import.
func wrapForImport(keyImport object, key []byte) ([]byte, error) {
	block, _ := pem.Decode([]byte(stringAt(keyImport, "public_key")))
	if block == nil {
		return nil, errors.New("the import's public key is not PEM-encoded")
	}

	parsed, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	public, ok := parsed.(*rsa.PublicKey)
	if !ok {
		return nil, fmt.Errorf("the import's public key is a %T, want an RSA key", parsed)
	}

	return keywrap.Wrap(public, algs.Name(stringAt(keyImport, "oaep_hash")), key)
}
