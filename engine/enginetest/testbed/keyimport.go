package testbed

import (
	"crypto/hmac"
	"crypto/sha256"
	_ "embed" // for UpstreamJSON
	"encoding/json"
	"testing"

	"cryptoserve/engine/crypto/vectortest"
	"cryptoserve/engine/service/keyimport"
)

// UpstreamJSON is the encoded UpstreamSample.
//
//go:embed testdata/original.json
var UpstreamJSON []byte

// UpstreamSample is the upstream CryptoServe deployment in testdata/original.json.
type UpstreamSample struct {
	Master      string `json:"master"`
	Salt        string `json:"salt"`
	Ciphertexts []struct {
		ID        string         `json:"id"`
		Format    int            `json:"format"`
		Algorithm string         `json:"alg"`
		Mode      string         `json:"mode"`
		Context   string         `json:"context"`
		Tenant    string         `json:"tenant"`
		Version   uint32         `json:"key_version"`
		KeyID     string         `json:"key_id"`
		AAD       vectortest.Hex `json:"aad_hex"`
		Plaintext vectortest.Hex `json:"plaintext_hex"`
		Packed    []byte         `json:"packed_b64"`
	} `json:"ciphertexts"`
	Negative []struct {
		ID      string         `json:"id"`
		Context string         `json:"context"`
		AAD     vectortest.Hex `json:"aad_hex"`
		Packed  []byte         `json:"packed_b64"`
	} `json:"negative"`
	Pairs []struct {
		KeyID     string         `json:"key_id"`
		Algorithm string         `json:"algorithm"`
		Context   string         `json:"context"`
		Nonce     vectortest.Hex `json:"nonce_hex"`
		Encrypted []byte         `json:"encrypted_private_key_b64"`
	} `json:"pairs"`
	Hybrid []struct {
		ID        string         `json:"id"`
		KeyID     string         `json:"key_id"`
		AAD       vectortest.Hex `json:"aad_hex"`
		Plaintext vectortest.Hex `json:"plaintext_hex"`
		Packed    []byte         `json:"packed_b64"`
	} `json:"hybrid"`
}

func ReadUpstreamSample(t *testing.T) UpstreamSample {
	t.Helper()
	text := UpstreamJSON
	var o UpstreamSample
	if err := json.Unmarshal(text, &o); err != nil {
		t.Fatal(err)
	}
	return o
}

// Request returns an import request for all keys that the sample's ciphertexts reference.
func (o *UpstreamSample) Request() keyimport.LegacyRequest {
	var in keyimport.LegacyRequest
	seen := map[string]bool{}
	for _, c := range o.Ciphertexts {
		if !seen[c.KeyID] {
			seen[c.KeyID] = true
			in.Versions = append(in.Versions, keyimport.LegacyVersion{KeyID: c.KeyID, Context: c.Context, Tenant: c.Tenant, Number: c.Version})
		}
	}
	for _, p := range o.Pairs {
		in.Pairs = append(in.Pairs, keyimport.LegacyPair{
			KeyID: p.KeyID, Context: p.Context, Algorithm: p.Algorithm, Nonce: p.Nonce, Encrypted: p.Encrypted,
		})
	}
	return in
}

// PRK returns HKDF-Extract of the master secret (RFC 5869 section 2.2), which is the value that is wrapped and imported.
func (o *UpstreamSample) PRK() []byte {
	h := hmac.New(sha256.New, []byte(o.Salt))
	h.Write([]byte(o.Master))
	return h.Sum(nil)
}
