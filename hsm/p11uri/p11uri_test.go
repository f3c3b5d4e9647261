package p11uri

import (
	"reflect"
	"strings"
	"testing"
)

func TestParseObject(t *testing.T) {
	for uri, canonical := range map[string]string{
		"pkcs11:object=issuing-ca;id=%01":      "pkcs11:object=issuing-ca;id=%01",
		"pkcs11:model=m;token=t;object=a":      "pkcs11:object=a",
		"PKCS11:type=private;id=a%ff":          "pkcs11:id=%61%FF",
		"pkcs11:object=a%3Bb%3F c+d;type=cert": "pkcs11:object=a%3Bb%3F%20c+d",
	} {
		if got, err := ParseObject(uri); err != nil || got.String() != canonical {
			t.Errorf("%s: got %s, %v; want %s", uri, got, err, canonical)
		}
	}
	for _, uri := range []string{
		"", "ca", "pkcs11:", "pkcs11:type=private", "pkcs11:object", "pkcs11:object=a;id=", "pkcs11:object=%zz",
		"pkcs11:object=a;object=b", "pkcs11:object=a;type=secret-key", "pkcs11:object=a?id=%01",
		"pkcs11:object=" + strings.Repeat("a", maxLength),
	} {
		if got, err := ParseObject(uri); err == nil {
			t.Errorf("%s: accepted as %s", uri, got)
		}
	}
}

func TestForbiddenAttributesAreNamedWithoutTheirValue(t *testing.T) {
	for _, name := range []string{"module-path", "module-name", "pin-value", "pin-source", "x-vendor"} {
		for _, separator := range []string{";", "?"} {
			_, objectErr := ParseObject("pkcs11:object=a" + separator + name + "=s3cret")
			_, tokenErr := ParseToken("pkcs11:token=a" + separator + name + "=s3cret")
			for _, err := range []error{objectErr, tokenErr} {
				if err == nil || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), "s3cret") {
					t.Errorf("%s%s: got %v, want an error that names the attribute but not its value", separator, name, err)
				}
			}
		}
	}
}

func TestParseToken(t *testing.T) {
	for text, want := range map[string]Token{
		"my token":                              {Label: "my token"},
		"pkcs11:token=a%20b;serial=0012":        {Label: "a b", Serial: "0012"},
		"pkcs11:model=m;manufacturer=n;token=a": {Label: "a", Manufacturer: "n", Model: "m"},
		"pkcs11:slot-id=0":                      {Slot: new(uint(0))},
	} {
		if got, err := ParseToken(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v, want %+v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "pkcs11:", "pkcs11:slot-id=-1", "pkcs11:model=m", "pkcs11:object=a"} {
		if got, err := ParseToken(text); err == nil {
			t.Errorf("%s: accepted as %+v", text, got)
		}
	}
}

// FuzzParse checks that the canonical form of an accepted URI selects the same key pair.
func FuzzParse(f *testing.F) {
	f.Add("pkcs11:object=a%3Bb;id=%01x;type=private")
	f.Add("pkcs11:token=a;slot-id=1?pin-value=1")
	f.Fuzz(func(t *testing.T, uri string) {
		_, _ = ParseToken(uri) // must not panic
		first, err := ParseObject(uri)
		if err != nil || len(first.String()) > maxLength {
			return
		}
		first.Token = Token{}
		if second, err := ParseObject(first.String()); err != nil || !reflect.DeepEqual(first, second) {
			t.Errorf("%q became %q, which parses as %+v, %v", uri, first, second, err)
		}
	})
}
