package vault

import (
	"net/url"
	"strings"
	"testing"

	"encoding/json/jsontext"
	"encoding/json/v2"
)

// FuzzForm compares the forms that formToJSON accepts with package url.
func FuzzForm(f *testing.F) {
	for _, seed := range []string{`a=YQ%3D=&b+c="\%00%C3%A9`, "=&=&=", "a", "a=%", "a=%4", "a=%zz", "a=%ff", "a=\x00", "a=1&a=2"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, form string) {
		var p parser
		text, err := p.formToJSON([]byte(form))
		if err != nil {
			return
		}
		var got map[string]string
		want, err := url.ParseQuery(strings.ReplaceAll(form, ";", "%3B"))
		if err != nil || json.Unmarshal(text, &got, jsontext.AllowDuplicateNames(true)) != nil || len(got) != len(want) {
			t.Fatalf("got %s, want %v, %v", text, want, err)
		}
		for name, values := range want {
			if got[name] != values[len(values)-1] {
				t.Fatalf("got %s, want %v", text, want)
			}
		}
		if p.wipe(); strings.Trim(string(text), "\x00") != "" {
			t.Fatal("the result was not zeroized")
		}
	})
}
