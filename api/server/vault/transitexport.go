package vault

import (
	"encoding/base64"
	"slices"
	"strings"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/transit"
)

// exportPublicKey serves export/public-key/NAME[/VERSION]. It is authorized like reading the key.
func (a *Adapter) exportPublicKey(r *Request) error {
	selector := strings.TrimSuffix(r.Path, "/")
	number, ok := parseInt(strings.TrimPrefix(selector, "v"))
	if !ok && selector != "" && selector != "latest" {
		return codec.InvalidField("version", "must be a version number or latest")
	}
	info, err := a.Engine.Transit.ReadKey(r.Context(), r.Call, r.Name)
	if err != nil {
		return err
	}
	if selector == "latest" {
		number = int(info.Latest())
	}
	versions := slices.DeleteFunc(info.Versions, func(v *keys.Version) bool {
		return len(v.Public) == 0 || v.Shadowed || selector != "" && int(v.Number) != number
	})
	if len(versions) == 0 {
		return codec.Malformed("there is no such public key; select a key pair, and a version that reading the key lists")
	}
	return r.respondVersions(map[string]string{"name": info.Name(), "type": info.Type}, "keys", func(yield func(uint32, any) bool) {
		for _, v := range versions {
			text := publicKeyText(v)
			if curveNames[v.Algorithm] != "" { // Vault exports only RSA keys with a final line break
				text = strings.TrimSuffix(text, "\n")
			}
			if !yield(v.Number, text) {
				return
			}
		}
	})
}

// publicKeyText returns a public key as PEM. Ed25519 keys, and native keys whose algorithm has no SubjectPublicKeyInfo
// encoding, are in base64.
func publicKeyText(v *keys.Version) string {
	if v.Algorithm != algs.Ed25519 {
		if text, err := keyenc.PEM(v.Algorithm, v.Public); err == nil {
			return string(text)
		}
	}
	return base64.StdEncoding.EncodeToString(v.Public)
}

// verifyingKeyText is like publicKeyText, but a derived key has a public key only for a derivation context.
func verifyingKeyText(info *transit.KeyInfo, v *keys.Version) string {
	if info.Properties().Derived {
		return base64.StdEncoding.EncodeToString(info.DerivedPublic[v.ID])
	}
	return publicKeyText(v)
}
