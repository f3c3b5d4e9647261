package sdk

import (
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
)

func TestHashRefusals(t *testing.T) {
	if _, err := Hash(nil, "md5"); err == nil {
		t.Error("md5")
	}
	if _, err := MAC(nil, []byte("k"), "sha256"); err == nil {
		t.Error("sha256 as a MAC")
	}
	if _, err := MAC(nil, nil, "hmac-sha256"); err == nil {
		t.Error("a MAC without a key")
	}
}

func TestEveryHMACOfTheApplianceIsLocal(t *testing.T) {
	for _, row := range algs.Rows() {
		if !strings.HasPrefix(string(row.Name), "HMAC-") {
			continue
		}
		if h, err := NewMAC(string(row.Name), []byte("key")); err != nil || 8*h.Size() != int(row.KeyBits) {
			t.Errorf("%s: got another hash, or %v", row.Name, err)
		}
	}
}
