package profile

import (
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine/fault"
)

func TestParseRejects(t *testing.T) {
	for text, says := range map[string]string{
		"":        "empty",
		"name: [": "failed to parse",
		"name: " + strings.Repeat("[", 101) + strings.Repeat("]", 101): "nested",
		"name: x\nkeyz: full":                     "keyz",
		"name: x\n---\nkeys: full":                "line 3",
		"name: x\nsessions: 1.5":                  "line 2",
		"keys: full":                              "name: is required",
		"name: x\nkeys: half":                     `keys: "half"`,
		"name: x\nmade: [cs-wrap-secret-1]":       "cs-wrap-secret-1",
		"name: x\nomit: {rsa: []}":                `omit: "rsa"`,
		"name: x\nomit: {all: [CKA_SENSITIVE]}":   "CKA_SENSITIVE",
		"name: x\nomit: {all: [CKA_EXTRACTABLE]}": "CKA_EXTRACTABLE",
		"name: x\nomit: {aes: [CKA_DECRYPT]}":     "derive-only",
		"name: x\nexportable: true":               "exportable",
		"name: x\nunsupported: [ROT13]":           "ROT13",
		"name: x\ncall_timeout: -1s":              "call_timeout",
		"name: x\ntrust: maybe":                   "trust",
		"name: x\ngcm_nonce: dice":                "gcm_nonce",
		"name: x\nmax_message: 10":                "max_message",
		"name: x\nsessions: -1":                   "sessions",
	} {
		if _, err := Parse([]byte(text)); !errors.Is(err, fault.Malformed) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: got %v, want Malformed containing %q", text, err, says)
		}
	}
	if _, err := (Table{{Name: "softhsm2"}}).Named("nobody"); !errors.Is(err, fault.Malformed) || !strings.Contains(err.Error(), "softhsm2") {
		t.Errorf("an unknown name: %v", err)
	}
}

func TestParseAcceptsReleasedKey(t *testing.T) {
	for _, key := range []string{"advice", "mend"} {
		p, err := Parse([]byte("name: custom\nmodule: Custom 1.0\n" + key + ": use the vendor utility\n"))
		if err != nil || p.Advice != "use the vendor utility" {
			t.Errorf("%s: got %+v, %v, want the advice from the profile text", key, p, err)
		}
	}
}
