package profile

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"cryptoserve/engine/fault"
)

func TestBuiltin(t *testing.T) {
	names, makers := map[string]bool{}, map[string]bool{}
	for _, p := range Builtin() {
		if names[p.Name] || p.Module == "" || p.Tried == "" || len(p.Sources) == 0 {
			t.Errorf("%s: it is there twice, or does not say for what it is, how it was tried or from which documents it is", p.Name)
		}
		names[p.Name] = true
		for _, m := range p.Makers {
			if makers[m] || ForManufacturer("", m).Name != p.Name {
				t.Errorf("%s: modules of %s get %s", p.Name, m, ForManufacturer("", m).Name)
			}
			makers[m] = true
		}
		again, err := Parse([]byte(p.String()))
		if err != nil || !reflect.DeepEqual(*again, p) {
			t.Errorf("%s: written and read it is another one: %v\n%s", p.Name, err, &p)
		}
	}
	if p := ForManufacturer("PKCS#11 Kit", "SoftHSM project"); p.Name != "p11-kit" {
		t.Errorf("SoftHSM behind p11-kit gets %s", p.Name)
	}
	if p := ForManufacturer("Somebody", "else"); p.Name != standard {
		t.Errorf("an unknown module gets %s", p.Name)
	}
}

func TestParseRejects(t *testing.T) {
	for text, says := range map[string]string{
		"":                                      "empty",
		"name: [":                               "failed to parse",
		"name: x\nkeyz: full":                   "keyz",
		"keys: full":                            "name: is required",
		"name: x\nkeys: half":                   `keys: "half"`,
		"name: x\nmade: [cs-wrap-secret-1]":     "cs-wrap-secret-1",
		"name: x\nomit: {rsa: []}":              `omit: "rsa"`,
		"name: x\nomit: {all: [CKA_SENSITIVE]}": "CKA_SENSITIVE",
		"name: x\nomit: {all: [CKA_EXTRACTABLE]}": "CKA_EXTRACTABLE",
		"name: x\nomit: {aes: [CKA_DECRYPT]}":     "derive-only",
		"name: x\ntrust: maybe":                   "trust",
		"name: x\ngcm_nonce: dice":                "gcm_nonce",
		"name: x\nmax_message: 10":                "max_message",
		"name: x\nsessions: -1":                   "sessions",
	} {
		if _, err := Parse([]byte(text)); !errors.Is(err, fault.Malformed) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := Named("nobody"); !errors.Is(err, fault.Malformed) || !strings.Contains(err.Error(), "softhsm2") {
		t.Errorf("an unknown name: %v", err)
	}
}

func TestParseAcceptsReleasedKey(t *testing.T) {
	for _, key := range []string{"advice", "mend"} {
		p, err := Parse([]byte("name: custom\nmodule: Custom 1.0\n" + key + ": use the vendor utility\n"))
		if err != nil || p.Advice != "use the vendor utility" {
			t.Errorf("%s: got %+v, %v", key, p, err)
		}
	}
}
