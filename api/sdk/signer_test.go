package sdk

import (
	"crypto"
	"crypto/rsa"
	"testing"

	"cryptoserve/api/wire"
)

func TestSignerOmitsTheDefaultPadding(t *testing.T) {
	t.Parallel()
	pss := &rsa.PSSOptions{Hash: crypto.SHA256}
	for _, c := range []struct {
		algorithm string
		opts      crypto.SignerOpts
		padding   string
	}{
		{"RSA-PSS-2048", pss, ""},
		{"RSA-PKCS1-2048", crypto.SHA256, ""},
		{"RSA-2048", pss, ""},
		{"RSA-2048", crypto.SHA256, "pkcs1"},
	} {
		version := wire.PublicKeyResponse{KeyID: "id", Version: 1, Algorithm: c.algorithm}
		req, err := signer{&namedKey{version: version, public: &rsa.PublicKey{}}}.request(nil, c.opts)
		if err != nil || req.Padding != c.padding || req.Version != 0 || req.KeyID != "id" {
			t.Errorf("%s with %v: got %+v, %v, want key_id and padding %q", c.algorithm, c.opts, req, err, c.padding)
		}
	}
}
