package vault

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"encoding/json/jsontext"
)

var patchCases = []struct{ target, patch, want string }{
	{`{"b":1,"a":2}`, `{"a":3,"c":4}`, `{"b":1,"a":3,"c":4}`},
	{`{"a":1,"b":null}`, `{"a":null,"c":null}`, `{"b":null}`},
	{`{"a":{"b":1,"c":2}}`, `{"a":{"b":null,"d":[null]}}`, `{"a":{"c":2,"d":[null]}}`},
	{`{"a":[1],"b":{"c":1}}`, `{"a":{"b":{"c":null}},"b":""}`, `{"a":{"b":{}},"b":""}`},
	{`{"\u0061":1,",":2}`, `{"a":2}`, `{"\u0061":2,",":2}`},
	{`{"n":12345678901234567890123,"s":"\u00e9<"}`, `{"m":1.10e400}`, `{"n":12345678901234567890123,"s":"\u00e9<","m":1.10e400}`},
	{`{}`, `{}`, `{}`},
}

func TestMergePatch(t *testing.T) {
	for _, c := range patchCases {
		if got, err := mergePatch(nil, []byte(c.target), []byte(c.patch), maxPatchDepth); err != nil || string(got) != c.want {
			t.Errorf("%s patched with %s: got %s, %v, want %s", c.target, c.patch, got, err, c.want)
		}
	}
	for depth, want := range map[int]error{maxPatchDepth: nil, maxPatchDepth + 1: errPatchDepth} {
		patch := strings.Repeat(`{"a":`, depth) + "1" + strings.Repeat("}", depth)
		if _, err := mergePatch(nil, nil, []byte(patch), maxPatchDepth); (err == nil) != (want == nil) {
			t.Errorf("depth %d: got %v, want %v", depth, err, want)
		}
	}
}

// mergeDecoded is a reference implementation of mergePatch on decoded values.
func mergeDecoded(target, patch any) any {
	changes, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	merged, ok := target.(map[string]any)
	if !ok {
		merged = map[string]any{}
	}
	for name, change := range changes {
		if merged[name] = mergeDecoded(merged[name], change); change == nil {
			delete(merged, name)
		}
	}
	return merged
}

func FuzzMergePatch(f *testing.F) {
	for _, c := range patchCases {
		f.Add([]byte(c.target), []byte(c.patch))
	}
	f.Fuzz(func(t *testing.T, targetText, patchText []byte) {
		target, patch := jsontext.Value(targetText).Clone(), jsontext.Value(patchText).Clone()
		if !target.IsValid() || !patch.IsValid() || target.Compact() != nil || patch.Compact() != nil {
			return
		}
		got, err := mergePatch(nil, target, patch, maxPatchDepth)
		if errors.Is(err, errPatchDepth) {
			return
		}
		decode := func(text []byte) (v any) {
			d := json.NewDecoder(bytes.NewReader(text))
			d.UseNumber()
			if err := d.Decode(&v); err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			return v
		}
		if err != nil || len(got) > len(target)+len(patch) ||
			!reflect.DeepEqual(decode(got), mergeDecoded(decode(target), decode(patch))) {
			t.Errorf("%s patched with %s: got %s, %v", target, patch, got, err)
		}
	})
}
