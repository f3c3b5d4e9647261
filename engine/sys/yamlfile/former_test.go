package yamlfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseFormer(t *testing.T) {
	for text, want := range map[string]string{
		"a: b\n---\n---\nc: d":             "map[a:b]",
		"a: {b:{c:1}}":                     "map[a:map[b:map[c:1]]]",
		"a:\n[fe80::, 'null', null, 0012]": "map[a:[fe80:: null <nil> 0012]]",
		"a: &x\nb: !!str null\nc: |\n d\n": "map[a:<nil> b:null c:d\n]",
		"a: &x {b: 1}\n? c\n: {<<: *x}":    "map[a:map[b:1] c:map[b:1]]",
	} {
		var got any
		if d := ParseFormer([]byte(text)); d == nil || d.Decode(&got) != nil || fmt.Sprint(got) != want {
			t.Errorf("%q: got %v, want %s without an error", text, got, want)
		}
	}
	for _, text := range []string{"", "# a", "a: b\n---\nc: d", "a: *x", "a: !x b", "a: 1\na: 2", strings.Repeat("[", 20000)} {
		if ParseFormer([]byte(text)) != nil {
			t.Errorf("%.20q was accepted", text)
		}
	}
}
