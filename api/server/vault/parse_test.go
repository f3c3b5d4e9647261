package vault

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"encoding/json/jsontext"
	"encoding/json/v2"

	"cryptoserve/engine/fault"
)

func TestFields(t *testing.T) {
	readers := map[string]func(*Fields) any{
		"text":     func(f *Fields) any { return f.Text("v") },
		"bytes":    func(f *Fields) any { return string(f.Bytes("v")) },
		"int":      func(f *Fields) any { return f.Int("v") },
		"ints":     func(f *Fields) any { return f.Ints("v") },
		"bool":     func(f *Fields) any { return f.Bool("v") },
		"duration": func(f *Fields) any { return f.Duration("v") },
		"raw":      func(f *Fields) any { return string(f.Raw("v")) },
		"nested":   func(f *Fields) any { return f.Object("v").Int("n") },
		"map":      func(f *Fields) any { return f.TextMap("v") },
		"reject":   func(f *Fields) any { f.Reject("v", "no"); return "ok" },
	}
	const invalid = "invalid"
	for _, tt := range []struct{ reader, value, want string }{
		{"text", `"a\u00e9\"b"`, `aé"b`}, {"text", `5`, "5"}, {"text", `null`, ""}, {"text", `{}`, invalid},
		{"text", "\"\xff\"", invalid}, {"text", `"a","V":"b"`, invalid},
		{"bytes", `"aGk="`, "hi"}, {"bytes", `"aGk=\n"`, "hi"}, {"bytes", `"Pz8\/"`, "???"}, {"bytes", `"aGk"`, invalid},
		{"bytes", `"` + strings.Repeat(`aGkh`, 30) + `\r\n` + `aGk=\n"`, strings.Repeat("hi!", 30) + "hi"},
		{"int", `2`, "2"}, {"int", `"2"`, "2"}, {"int", `2.0`, "2"}, {"int", `""`, "0"}, {"int", `-1`, invalid},
		{"int", `4294967297`, invalid}, {"int", `"x"`, invalid},
		{"ints", `["2", 3]`, "[2 3]"}, {"ints", `"2,3"`, "[2 3]"}, {"ints", `2`, "[2]"}, {"ints", `[true]`, invalid},
		{"bool", `"true"`, "true"}, {"bool", `false`, "false"}, {"bool", `"maybe"`, invalid},
		{"duration", `"720h"`, "720h0m0s"}, {"duration", `60`, "1m0s"}, {"duration", `"2d"`, "48h0m0s"},
		{"duration", `"-1h"`, invalid}, {"duration", `"2000000000d"`, invalid},
		{"raw", `{"a": [1]}`, `{"a": [1]}`}, {"raw", "\"\x01\"", invalid},
		{"nested", `{"n":"7"}`, "7"}, {"nested", `[ ]`, "0"}, {"nested", `[1]`, invalid},
		{"int", `true`, "1"}, {"int", `"0x10"`, "16"}, {"int", `"010"`, "10"},
		{"map", `{"a":1.50,"b":true,"c":"\u00e9"}`, "map[a:1.50 b:1 c:é]"}, {"map", `[]`, "map[]"}, {"map", `{"a":{}}`, invalid},
		{"reject", `"false"`, "ok"}, {"reject", `""`, "ok"}, {"reject", `true`, invalid}, {"reject", `"AA=="`, invalid},
	} {
		var p parser
		var f Fields
		if err := p.parse([]byte(`{"unknown":[{}], "v": `+tt.value+"}\n"), &f); err != nil {
			t.Fatalf("%s: %v", tt.value, err)
		}
		got := fmt.Sprint(readers[tt.reader](&f))
		if f.Err() != nil {
			got = invalid
		}
		if got != tt.want {
			t.Errorf("%s of %s: got %q, want %q", tt.reader, tt.value, got, tt.want)
		}
	}
}

func TestWipeZeroizesDecodedValues(t *testing.T) {
	r := new(Request)
	if err := r.parser.parse([]byte(`{"v":"c2VjcmV0\n"}`), &r.Body); err != nil {
		t.Fatal(err)
	}
	values := [][]byte{r.Body.Bytes("v"), r.Body.Bytes("v"), r.Body.Bytes("v")}
	for range 100 { // outgrow the first arena
		values = append(values, r.Body.Bytes("v"))
	}
	r.Wipe()
	for _, v := range values {
		if !bytes.Equal(v, make([]byte, len("secret"))) {
			t.Fatalf("%q is left", v)
		}
	}
}

// FuzzParse compares the parser with package json. They must agree on every valid object. The parser may accept
// invalid JSON only if the fault is in the content of a string or is a duplicate name, which accessors check.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		``, `null`, `{}`, `[]`, `{"a":1}x`, `{"a":1,}`, `{"a" 1}`, `{"a":tru}`, `{"a":"b\`, `{1:2}`, `{"a":1,"a":2}`,
		`{"plaintext":"aGk=\n","key_version":"0","a\u0062":{"c":[1,null]}}`,
		`{"batch_input":[{"plaintext":"aGk=","reference":"r"} , {}]}`, `{"batch_input":[1]}`, `{"batch_input":[{},]}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var p parser
		var fields Fields
		var want map[string]jsontext.Value
		valid := json.Unmarshal(body, &want) == nil
		original := bytes.Clone(body)
		if err := p.parse(body, &fields); err != nil {
			if fault.Of(err) != fault.Malformed || valid && err == errSyntax { //nolint:errorlint // the identical value
				t.Fatalf("valid=%v: %v", valid, err)
			}
			return
		}
		plain := !bytes.ContainsFunc(body, func(c rune) bool { return c < ' ' || c > '~' })
		if plain && len(bytes.TrimSpace(body)) > 0 && !jsontext.Value(original).IsValid(jsontext.AllowDuplicateNames(true)) {
			t.Fatal("invalid JSON was accepted")
		}
		if valid && len(fields.members) != len(want) {
			t.Fatalf("%d members, want %d", len(fields.members), len(want))
		}
		for _, m := range fields.members {
			name := string(m.name)
			if valid && !bytes.Equal(m.value, want[name]) {
				t.Fatalf("%s is %s, want %s", name, m.value, want[name])
			}
			one := Fields{parser: &p, members: []member{m}}
			var text string
			if got := one.Bytes(name); valid && m.value[0] == '"' && json.Unmarshal(m.value, &text) == nil {
				if decoded, err := base64.StdEncoding.DecodeString(text); (err == nil) != (one.Err() == nil) || err == nil && !bytes.Equal(got, decoded) {
					t.Fatalf("%s decodes to %q, %v; want %q, %v", m.value, got, one.Err(), decoded, err)
				}
			}
			_, _, _, _ = one.Text(name), one.Int(name), one.Ints(name), one.Bool(name)
			_, _, _, _ = one.Duration(name), one.Raw(name), one.Object(name), one.TextMap(name)
		}
		for i := range p.items {
			if err := p.batchItem(i).Err(); err != nil {
				t.Fatalf("item %d: %v", i, err)
			}
		}
		if !bytes.Equal(body, original) {
			t.Fatal("the body was modified")
		}
	})
}
