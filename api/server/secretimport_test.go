package server

import (
	"testing"

	"cryptoserve/api/wire"
)

func TestImportedValues(t *testing.T) {
	value := []byte(`{"b": "\u003c", "a": 12345678901234567890123}`)
	v, err := parseImportVersion(&wire.SecretImportVersion{Version: 1, Value: value})
	if want := `{"b":"<","a":12345678901234567890123}`; err != nil || string(v.Value) != want {
		t.Fatalf("got %+v, %v; want %s", v, err, want)
	}
	for stored, want := range map[string]bool{
		`{"a":12345678901234567890123,"b":"\u003c"}`: true,
		`{"a":12345678901234567890124,"b":"<"}`:      false,
	} {
		if v.Equals([]byte(stored)) != want {
			t.Errorf("comparing with %s: want %t", stored, want)
		}
	}
	for _, in := range []wire.SecretImportVersion{
		{}, {Value: []byte(`null`)}, {Value: []byte(`{"a":1},"b":{}`)}, {Value: []byte(`{"a":1,"a":2}`)},
		{Value: []byte(`{}`), ExpiresAt: "1970-01-01T00:00:00Z"},
	} {
		in.Version = 1
		if _, err := parseImportVersion(&in); err == nil {
			t.Errorf("accepted %q with the expiry %q", in.Value, in.ExpiresAt)
		}
	}
}
