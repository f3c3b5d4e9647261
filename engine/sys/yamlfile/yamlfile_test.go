package yamlfile

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"
)

type sample struct {
	Label string            `yaml:"label"`
	Count uint8             `json:"count,omitempty"`
	On    *bool             `yaml:"on"`
	Keep  time.Duration     `yaml:"keep"`
	Names []string          `yaml:"names"`
	Roles map[string]string `yaml:"roles"`
	Items []sample          `yaml:"items"`
	Free  any               `yaml:"free"`
}

func read(text string, into any) error {
	d, err := Parse([]byte(text))
	if err != nil {
		return err
	}
	return d.Decode(into)
}

func TestStringsKeepTheirText(t *testing.T) {
	for _, text := range []string{
		"0012", "1e3", "1.10", "0x1F", "0o17", "0b1", "1_000", "+1", "-0", "yes", "No", "TRUE", "null", "NULL", "~",
		".inf", ".NaN", "2026-01-02", "12:30", "123456789012345678901234567890",
	} {
		var got sample
		err := read(strings.ReplaceAll("label: @ # comment\nnames: [@]\nroles:\n  @: @\n", "@", text), &got)
		want := sample{Label: text, Names: []string{text}, Roles: map[string]string{text: text}}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v, want %+v", text, got, err, want)
		}
	}
}

func TestDecode(t *testing.T) {
	const text = "%YAML 1.2\n---\n# comment\nlabel:\ncount: '1e2'\non: yes\nkeep: 1d12h\n" +
		"items:\n  - &a {label: !!str a, count: 0x10}\n  - <<: *a\n    label: |\n      b\n" +
		"free: [12, 0012, 1.5, 1.50, true, True, null, '7', 9007199254740993]\n---\n"
	want := sample{
		Label: "default", Count: 100, On: new(true), Keep: 36 * time.Hour,
		Items: []sample{{Label: "a", Count: 16}, {Label: "b", Count: 16}},
		Free:  []any{uint64(12), "0012", 1.5, "1.50", true, "True", nil, "7", "9007199254740993"},
	}
	windows, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().
		String(strings.ReplaceAll(text, "\n", "\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{text, windows} {
		shared := false
		got := sample{Label: "default", On: &shared}
		if err := read(file, &got); err != nil || !reflect.DeepEqual(got, want) || shared {
			t.Errorf("got %+v, %v, want %+v without a write through the default's pointer", got, err, want)
		}
	}
}

func TestLenientDropsFractions(t *testing.T) {
	for text, want := range map[string]uint8{"8.9": 8, "NaN": 0, "256.5": 0} { // 0: rejected
		d, err := Parse([]byte("count: " + text))
		if err != nil {
			t.Fatal(err)
		}
		d.Lenient = true
		var got sample
		if err := d.Decode(&got); got.Count != want || (err == nil) != (want != 0) {
			t.Errorf("%s: got %d, %v, want %d, with an error only for 0", text, got.Count, err, want)
		}
	}
}

func TestErrorsHaveLineAndKey(t *testing.T) {
	type place struct {
		line int
		key  string
	}
	for text, want := range map[string][]place{
		"label: a\nlable: b\ncount: 256\n":                {{2, "lable"}, {3, "count"}},
		"items:\n  - keep: 1y\n  - keep: 1y\n    on: 2\n": {{2, "items[0].keep"}, {3, "items[1].keep"}, {4, "items[1].on"}},
		"\nnames: a\nlabel: [a]\nroles: 1\ncount: 1.5\n":  {{2, "names"}, {3, "label"}, {4, "roles"}, {5, "count"}},
		"names: !!str 5\n":                                {{1, "names"}},
		"label: a\nlabel: b\n":                            {{2, ""}},
		"label: a\n---\ncount: 1\n":                       {{3, ""}},
		"roles:\n\ta: b\n":                                {{2, ""}},
		"count: 1\nlabel: *a\n":                           {{2, ""}},
		"count: 1\nlabel: !vault a\n":                     {{2, ""}},
		"count: 1\nlabel: \xfc\n":                         {{2, ""}},
	} {
		var got []place
		for _, err := range Errors(read(text, new(sample))) {
			if e, ok := errors.AsType[*Error](err); ok {
				got = append(got, place{e.Line, e.Key})
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
	if err := read("# comment\n", new(sample)); !errors.Is(err, ErrEmpty) {
		t.Errorf("file without a document: %v", err)
	}
}

func TestLineFallsBackToParent(t *testing.T) {
	d, err := Parse([]byte("label: a\nitems:\n  - label: b\n  - label: c\n    count: 1\n"))
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]int{"items[1].count": 5, "items[1].keep": 4, "items[2]": 2, "keep": 0} {
		if got := d.Line(key); got != want {
			t.Errorf("%s: line %d, want %d", key, got, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("items:\n  - &a {label: 0012}\n  - <<: [*a]\n  -\nfree: {? a : !!str }\n")
	f.Add("free: &a [*a]\n")
	f.Fuzz(func(_ *testing.T, text string) { _ = read(text, new(sample)) })
}
