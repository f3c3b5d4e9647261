package yamlfile

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestFormatRoundTrip(t *testing.T) {
	const pem = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
	want := map[string]any{
		"limits.bytes": json.Number("201326592"), "empty": []any{}, "none": nil, "flag": false,
		"texts":   []any{"", "0012", "4096", "true", "null", "*a", "a: b #c", " x ", "\x1b[31m\u00a0\"\\", "one\ntwo"},
		"unicode": []any{"a \u00a0b", "\ufffd", "\u202e\u2028", "é\U0001F600"},
		"entries": []any{
			map[string]any{"ca": pem + pem, "roles": map[string]any{"CN=A: #b,DC=c": []any{"admin"}, "<<x": "y"}},
			map[string]any{"ca": pem + " indented"},
		},
		"mixed": []any{map[string]any{"a, b": "c"}, map[string]any{}, "d"},
	}
	text := Format(want)
	doc, err := Parse([]byte(text))
	var got map[string]any
	if err == nil {
		err = doc.Decode(&got)
	}
	gotJSON, gotErr := json.Marshal(got)
	wantJSON, wantErr := json.Marshal(want)
	if err != nil || gotErr != nil || wantErr != nil || string(gotJSON) != string(wantJSON) {
		t.Errorf("read back %s (%v), want %s, from:\n%s", gotJSON, err, wantJSON, text)
	}
	if !strings.Contains(text, "  - ca: |\n      -----BEGIN") || strings.Contains(text, "\x1b") {
		t.Errorf("want PEM as a block, and no control character:\n%s", text)
	}
}

// Users keep exports under version control, so the layout must stay that of release 1.6.0.
func TestReleasedLayoutIsReadAndWrittenUnchanged(t *testing.T) {
	const released = `contexts:
  - description: "Cards: \"EU\"\u00a0only"
    layers: {}
    name: user-pii
    rotation_days: 30
hsm:
  serials: ["0012345678", "yes", a b]
`
	var value any
	if err := read(released, &value); err != nil {
		t.Fatal(err)
	}
	if got := Format(value); got != released {
		t.Errorf("got:\n%swant:\n%s", got, released)
	}
}

func TestMarshalRoundTrip(t *testing.T) {
	for _, want := range []string{"a\u00a0: b", "\u00a0a", "a\u00a0b", "\ufffd", "a\u2028b", "a\ufffd\nb\n"} {
		var got map[string]string
		text, _ := Marshal(map[string]string{want: want})
		if err := read(string(text), &got); err != nil || got[want] != want {
			t.Errorf("%q: read back %q, %v", text, got, err)
		}
	}
}
