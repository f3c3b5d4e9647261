package compat

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"strings"
)

const (
	vaultPath   = "/v1/"
	transitPath = vaultPath + "transit/"
	secretPath  = vaultPath + "secret/"
	storesPath  = "/api/v1/secret-stores"
)

// vault sends a request of the Vault-compatible API and returns the data of its response.
func (m *populator) vault(method, path string, body any) object {
	data, _ := m.do("vault", method, path, body)["data"].(object)
	return data
}

// recordTransit records a transit operation whose response must contain want. A new ciphertext or, before 1.3.0, a
// restore can add a key version, so nothing else is compared.
func (m *populator) recordTransit(operation, key string, body, want object) {
	m.record("transit", operation+" "+key, "vault", http.MethodPost, transitPath+operation+"/"+key, body, object{"data": want})
	m.last().partial = true
}

// transitKeys creates a transit key of each type, and uses it before and after a rotation.
func (m *populator) transitKeys() {
	for name, spec := range map[string]object{
		"aes256": {"type": "aes256-gcm96"}, "aes128": {"type": "aes128-gcm96"}, "chacha": {"type": "chacha20-poly1305"},
		"derived":    {"derived": true},
		"convergent": {"derived": true, "convergent_encryption": true},
		"p256":       {"type": "ecdsa-p256"}, "p384": {"type": "ecdsa-p384"}, "p521": {"type": "ecdsa-p521"},
		"ed25519": {"type": "ed25519"}, "rsa": {"type": "rsa-2048"}, "hmac": {"type": "hmac", "key_size": 32},
	} {
		key := "transit-" + name
		m.vault(http.MethodPost, transitPath+"keys/"+key, spec)
		m.useTransitKey(key, spec, 1)
		m.vault(http.MethodPost, transitPath+"keys/"+key+"/rotate", nil)
		m.useTransitKey(key, spec, 2)
		m.vault(http.MethodPost, transitPath+"keys/"+key+"/config", object{"deletion_allowed": name == "aes128"})
		m.recordOnly("transit", "vault", transitPath+"keys/"+key, object{
			"data": pick(m.vault(http.MethodGet, transitPath+"keys/"+key, nil),
				"name", "type", "keys", "derived", "convergent_encryption", "deletion_allowed", "min_decryption_version"),
		})
	}
}

func (m *populator) useTransitKey(key string, spec object, version int) {
	message := b64(fmt.Sprint("message for version ", version, " of ", key))
	post := func(operation string, body object) object {
		return m.vault(http.MethodPost, transitPath+operation+"/"+key, body)
	}
	mac := object{"input": message, "key_version": version}
	made := pick(post("hmac", mac), "hmac")
	m.recordTransit("hmac", key, mac, made)
	m.recordTransit("verify", key, with(made, "input", message), object{"valid": true})

	switch kind := stringAt(spec, "type"); {
	case kind == "hmac":
	case kind == "ed25519" || strings.HasPrefix(kind, "ecdsa") || strings.HasPrefix(kind, "rsa"):
		signed := pick(post("sign", object{"input": message}), "signature")
		m.recordTransit("verify", key, with(signed, "input", message), object{"valid": true})
		want := object{"key_version": version}
		if kind == "ed25519" { // deterministic
			want = signed
		}
		if version == 2 { // only the newest version signs
			m.recordTransit("sign", key, object{"input": message}, want)
		}
	default:
		options := object{"associated_data": b64("row 17")}
		if spec["derived"] == true {
			options = object{"context": b64("customer 17")}
		}
		encrypted := pick(post("encrypt", with(options, "plaintext", message)), "ciphertext")
		m.recordTransit("decrypt", key, with(options, "ciphertext", encrypted["ciphertext"]), object{"plaintext": message})
		if spec["convergent_encryption"] == true {
			m.recordTransit("encrypt", key, with(with(options, "plaintext", message), "key_version", version), encrypted)
		}
		derivation := pick(options, "context")
		dataKey := post("datakey/plaintext", derivation)
		m.recordTransit("decrypt", key, with(derivation, "ciphertext", dataKey["ciphertext"]), pick(dataKey, "plaintext"))
	}
}

// importedTransitKeys imports backups in Vault's format, each with two versions. The recorder itself creates the
// ciphertexts and signatures from before the import, as Vault would have.
func (m *populator) importedTransitKeys() {
	const aesKey, signingKey, convergentKey = "Imported_AES", "imported-ed25519", "imported-convergent"
	const message = "from before the import"
	random := func() []byte {
		b := make([]byte, 32)
		rand.Read(b)
		return b
	}
	encrypting, signing, convergent := object{}, object{}, object{}
	for _, version := range []string{"1", "2"} {
		entry, prefix := object{"key": random(), "hmac_key": random(), "time": "2024-01-0" + version + "T12:00:00Z"}, "vault:v"+version+":"
		convergent[version] = with(entry, "convergent_version", 3)

		key := random()
		encrypting[version] = with(entry, "key", key)
		m.recordTransit("decrypt", aesKey, object{"ciphertext": prefix + b64(m.encryptGCM(key, message))}, object{"plaintext": b64(message)})

		public, private := m.newKey()
		signing[version] = with(with(entry, "key", []byte(private)), "public_key", []byte(public))
		m.recordTransit("verify", signingKey,
			object{"input": b64(message), "signature": prefix + b64(string(ed25519.Sign(private, []byte(message))))}, object{"valid": true})
	}
	backup := func(name string, policy object) string {
		policy["name"], policy["latest_version"], policy["min_decryption_version"] = name, 2, 1
		return m.file(name+".backup", []byte(b64(string(encode(object{"policy": policy})))))
	}
	m.command("vault", "import",
		backup(aesKey, object{"type": 0, "keys": encrypting}),
		backup(signingKey, object{"type": 2, "keys": signing}),
		backup(convergentKey, object{"type": 0, "keys": convergent, "derived": true, "kdf": 1, "convergent_encryption": true}))
	for key, spec := range map[string]object{
		aesKey: {}, signingKey: {"type": "ed25519"}, convergentKey: {"derived": true, "convergent_encryption": true},
	} {
		m.useTransitKey(key, spec, 2)
		m.recordOnly("transit", "vault", transitPath+"keys/"+key, object{
			"data": pick(m.vault(http.MethodGet, transitPath+"keys/"+key, nil), "name", "type", "keys", "derived", "imported_key"),
		})
	}
}

// encryptGCM returns the nonce, the AES-GCM ciphertext and the tag, which is Vault's format.
func (m *populator) encryptGCM(key []byte, plaintext string) string {
	block, err := aes.NewCipher(key)
	if m.check(err); err != nil {
		return ""
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if m.check(err); err != nil {
		return ""
	}
	return string(aead.Seal(nil, nil, []byte(plaintext), nil)) // #nosec G407 -- this AEAD generates the nonce
}

// secrets creates a secret with a version in each state, and one with metadata.
func (m *populator) secrets() {
	for version := 1; version <= 4; version++ {
		m.vault(http.MethodPost, secretPath+"data/shop/db", object{"data": object{"password": fmt.Sprint("version ", version)}})
	}
	m.vault(http.MethodPost, secretPath+"delete/shop/db", object{"versions": []int{2}})
	m.do("owner", http.MethodPost, storesPath+"/secret/destroy",
		object{"path": "shop/db", "versions": []int{3}, "reason": "of a release", "wait_days": 30})
	nested := object{"text": "Grüße", "list": []any{1, true, nil}, "object": object{"a": "b"}}
	m.vault(http.MethodPost, secretPath+"data/nested", object{"data": nested})
	m.vault(http.MethodPost, secretPath+"metadata/nested", object{"custom_metadata": object{"team": "web"}, "cas_required": true})

	read := func(path string, want object) {
		m.record("secret", path, "vault", http.MethodGet, secretPath+path, nil, object{"data": want})
	}
	read("data/shop/db", object{"data": object{"password": "version 4"}})
	read("data/shop/db?version=1", object{"data": object{"password": "version 1"}})
	read("data/nested", object{"data": nested})
	read("metadata/shop/db", object{"current_version": 4})
	read("metadata/nested", object{"custom_metadata": object{"team": "web"}, "cas_required": true})
	read("metadata/shop?list=true", object{"keys": []string{"db"}})
	for _, version := range []string{"2", "3"} {
		read("data/shop/db?version="+version, object{"data": nil})
		m.last().Status = http.StatusNotFound
	}
	m.record("secret", "metadata", "owner", http.MethodGet, storesPath+"/secret/metadata?path=shop/db", nil, nil)
}

// with returns a copy of o that has one more field.
func with(o object, name string, value any) object {
	o = maps.Clone(o)
	o[name] = value
	return o
}
