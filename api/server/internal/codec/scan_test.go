package codec

import "testing"

// TestUsualBodiesAreScanned checks that typical client bodies take the fast path. The strict parser accepts them too,
// but is several times slower.
func TestUsualBodiesAreScanned(t *testing.T) {
	var d Decoder
	for _, tt := range []struct {
		name, body string
		fields     []Field
		want       bool
	}{
		{"the Go SDK", `{"plaintext":"aGVsbG8=","context":"user-pii"}`, EncryptFields, true},
		{"Python", `{"context": "user-pii", "plaintext": "aGVsbG8=", "associated_data": "AA=="}`, EncryptFields, true},
		{"by hand", "{\n  \"context\": \"user-pii\",\n  \"ciphertext\": \"aGVsbG8=\"\n}\n", DecryptFields, true},
		{"a batch", `{"context":"a","items":[{"plaintext":"AA==","reference":"1"}, {"plaintext":"","id":"2"}]}`, BatchEncryptFields, true},
		{"an escape", `{"plaintext":"\/\/\/\/","context":"a"}`, EncryptFields, false},
		{"other letters", `{"plaintext":"","context":"ä"}`, EncryptFields, false},
		{"null", `{"plaintext":"","context":"a","usage":null}`, EncryptFields, false},
		{"wrong at its last byte", `{"plaintext":"aGVsbG8=","context":"user-pii"]`, EncryptFields, false},
	} {
		if got := d.scan([]byte(tt.body), tt.fields); got != tt.want {
			t.Errorf("%s: scanned %v, want %v", tt.name, got, tt.want)
		}
		d.Wipe()
		for _, b := range d.arena[:cap(d.arena)] {
			if b != 0 {
				t.Fatalf("%s: what was read is still there", tt.name)
			}
		}
	}
}
