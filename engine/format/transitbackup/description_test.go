package transitbackup

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"testing"
)

func TestDescriptionCheck(t *testing.T) {
	withExponent := func(e int) string {
		der, err := x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: big.NewInt(1<<61 - 1), E: e})
		if err != nil {
			t.Fatal(err)
		}
		public := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
		return fmt.Sprintf(`"type":"rsa-2048","keys":{"1":{"public_key":%q}}`, public)
	}
	const derived = `"type":"aes256-gcm96","derived":true,"keys":{"1":1600000000},`
	const convergent = derived + `"kdf":"hkdf_sha256","convergent_encryption":true,"convergent_encryption_version":`

	for fields, importable := range map[string]bool{
		`"type":"hmac"`:                         true,
		`"type":"aes256-cmac"`:                  false,
		`"type":"ecdsa-p256","derived":true`:    false,
		derived + `"kdf":"hmac-sha256-counter"`: false,
		derived + `"soft_deleted":true`:         false,
		convergent + "-1":                       true,
		convergent + "2":                        false,
		withExponent(65537):                     true,
		withExponent(3):                         false,
	} {
		var d Description
		if err := json.Unmarshal([]byte("{"+fields+"}"), &d); err != nil {
			t.Fatal(err)
		}
		if err := d.Check(); (err == nil) != importable {
			t.Errorf("%s: got %v, want importable %t", fields, err, importable)
		}
	}
}
