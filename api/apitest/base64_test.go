package apitest

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/api"
)

// TestBase64Text compares base64Text with the regular expression it replaces, on all strings of up to eight letters,
// padding characters and newlines.
func TestBase64Text(t *testing.T) {
	if !bytes.Contains(api.Document, []byte("pattern: "+base64Pattern+"\n")) {
		t.Error("the document has another pattern by now")
	}
	want := regexp.MustCompile(base64Pattern)
	matched := 0
	var try func(string)
	try = func(s string) {
		is := want.MatchString(s)
		if is {
			matched++
		}
		if got := (base64Text{}).MatchString(s); got != is {
			t.Errorf("%q: got %v, want %v", s, got, is)
		}
		if len(s) < 8 {
			for _, c := range []string{"A", "=", "\n"} {
				try(s + c)
			}
		}
	}
	try("")
	if matched != 7 {
		t.Errorf("%d texts match", matched)
	}
	for c := range 256 {
		s := strings.Repeat(string([]byte{byte(c)}), 4)
		if got := (base64Text{}).MatchString(s); got != want.MatchString(s) {
			t.Errorf("%q: got %v, want %v", s, got, !got)
		}
	}
}
