package yamlfile

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

func TestTextIsReadAsWritten(t *testing.T) {
	for text, want := range map[string]string{
		"label: a\tb":                          "a\tb",
		"---\n# nothing\n---\n---\nlabel: a\n": "a",
		"label: >\n  a\n  b\n":                 "a b",
		"label: |\n  a\n  b\n":                 "a\nb\n",
		`label: "a\n"`:                         "a\n",
		"x-shared: {b: &b a}\nlabel: *b":       "a",
		`{"label": "\ud83d\ude00\/"}`:          "\U0001F600/",
		`label: '\ud83d\ude00'`:                `\ud83d\ude00`,
		`label: "\\ud83d\\ude00"`:              `\ud83d\ude00`,
		"{\"label\": \"a\u0085\u2028 \x7f\"}":  "a\u0085\u2028 \x7f",
		"{\"label\": \"a: \u00a0b\"}":          "a: \u00a0b",
		"label: 'a\u00a0: b' # c\u00a0: d":     "a\u00a0: b",
		"label: \"\u00a0a\u00a0: b\"":          "\u00a0a\u00a0: b",
		"label: |\n  a\u00a0: b\n":             "a\u00a0: b",
		"label: a,\u00a0b\u00a0c":              "a,\u00a0b\u00a0c",
		"{label:a}":                            "a",
		"{\n\t\"label\": \"a\"\n}\n\t\n":       "a",
	} {
		var got sample
		if err := read(text, &got); err != nil || !reflect.DeepEqual(got, sample{Label: want}) {
			t.Errorf("%q: got %+v, %v, want only label %q", text, got, err, want)
		}
	}
}

func TestUnusedInputIsRejectedOnItsLine(t *testing.T) {
	for text, line := range map[string]int{
		"label: a\n---\n# nothing\n---\ncount: 1": 5, "label: a\n...\ncount: 1": 3, "{}\n{}": 2, "  label: a\ncount: 1": 2,
		"\nx-label: a": 2, "\nlabel: &s3cret": 2, "\nlabel: *s3cret": 2, "\nlabel: ! a": 2, "\nfree: {{a}}": 2,
		"\nfree: &a [*a]": 2, "label: 'a\ncount: 1\n": 1, "label: a\ncount\non: no": 2, "\nkeep: 1.095d": 2,
		"<<: {label: a}\n<<: {label: b}": 2, strings.Repeat("[", 20000): 1,
		"\nlabel: a # b\u2028count: 1": 2, "\nlabel: s3cret\x01": 2, "\nlabel: 's3cret'#b": 2,
	} {
		err := read(text, new(sample))
		if e, ok := errors.AsType[*Error](err); !ok || e.Line != line || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%.50q: got %v, want an error on line %d", text, err, line)
		}
	}
}

func TestIntegers(t *testing.T) {
	for text, want := range map[string]int64{ // 0: rejected
		"030": 30, `"0365"`: 365, "089": 89, "-010": -10, "+7": 7, "0_10": 10, "1_000": 1000, "30.0": 30, "1.5e+06": 1500000,
		"0x1E": 30, "0o17": 15, "9007199254740993.0": 9007199254740993,
		"100.000": 0, "'1.000'": 0, "1.000.000": 0, "1,000": 0, "1 000": 0, "1:30": 0, "4/2": 0, "0x1p4": 0, "1e-999": 0,
		"1e99": 0, "1.00000000000000000001": 0,
	} {
		var got int64
		if err := read(text, &got); got != want || (err == nil) != (want != 0) {
			t.Errorf("%s: got %d, %v; want %d", text, got, err, want)
		}
	}
}

// Each random file has numbered words among fragments of syntax. All of them must reach the result.
func TestAnyFileIsUsedCompletelyOrRejectedWithALine(t *testing.T) {
	pieces := []string{
		"W: W\n", "W: W\n", "W:\n", "  W: W\n", "- W\n", "W", "'W'", `"W"`, "W: [W, W]\n", "{W: W}", "same: W\n", "W: |\n", "W: >\n",
		"---\n", "---\n", "--- ", "...\n", "# comment\n", "%YAML 1.2\n", "\n", "\r\n", " ", "\t", "\ufeff", "\x01", "\u2028",
		"- ", "? ", ": ", ", ", "[", "]", "{", "}", "'", "&a ", "*a ", "!!str ", "!!null ",
	}
	r, accepted := rand.New(rand.NewPCG(1, 2)), 0
	for range 4000 {
		var text string
		for range 1 + r.IntN(8) {
			text += pieces[r.IntN(len(pieces))]
		}
		words := strings.Count(text, "W")
		for i := range words {
			text = strings.Replace(text, "W", fmt.Sprintf("w%dw", i), 1)
		}
		var got any
		if err := read(text, &got); err != nil && !errors.Is(err, ErrEmpty) {
			if e, ok := errors.AsType[*Error](err); !ok || e.Line < 1 || e.Line > 1+strings.Count(text, "\n") {
				t.Fatalf("%q: the error has no valid line: %v", text, err)
			}
			continue
		}
		accepted++
		for i := range words {
			if !strings.Contains(fmt.Sprint(got), fmt.Sprintf("w%dw", i)) {
				t.Fatalf("%q: word %d is missing from %v", text, i, got)
			}
		}
	}
	if accepted < 400 {
		t.Errorf("only %d files are valid", accepted)
	}
}

func TestCodeFenceIsNamed(t *testing.T) {
	if err := read("```yaml\nlabel: a\n```\n", new(sample)); !strings.Contains(fmt.Sprint(err), "code fence") {
		t.Errorf("got %v, want an error that mentions the code fence", err)
	}
}

func TestNoBreakSpaceInSyntaxIsNamed(t *testing.T) {
	for _, line := range []string{
		"a:_1", "__a: 1", " _a: 1", "a: 1_", "a_: 1", "a_a: 1", "a: [x,_y]", "-_x", "a: x_# y", "a: _x", "_# x", "a: 'x'_", "_",
	} {
		for _, layout := range []string{"%s\n", "b: 1\n%s\n", "%s\n\nb: 1\n", "b:\n  %s\n  c: 1\n"} {
			text := fmt.Sprintf(layout, strings.ReplaceAll(line, "_", "\u00a0"))
			if _, err := Parse([]byte(text)); !strings.Contains(fmt.Sprint(err), "no-break space") {
				t.Errorf("%q: got %v, want an error that names the no-break space", text, err)
			}
		}
	}
}
