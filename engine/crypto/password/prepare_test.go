package password

import (
	"errors"
	"testing"

	"cryptoserve/engine/fault"
)

func TestOnePasswordHasOnePreparedForm(t *testing.T) {
	const want = "café au lait, süß"
	for _, typed := range []string{want, "cafe\u0301 au lait, su\u0308ß", "café\u00a0au\u3000lait, süß"} {
		if got, err := Prepare([]byte(typed)); err != nil || string(got) != want {
			t.Errorf("%+q: got %+q, %v, want %+q", typed, got, err, want)
		}
		forms := Forms([]byte(typed))
		if string(forms[0]) != want || string(forms[len(forms)-1]) != typed || len(forms) > 2 {
			t.Errorf("%+q has the forms %+q", typed, forms)
		}
	}
	// What stays apart: letter case, width, and letters that look alike.
	for _, other := range []string{"Café au lait, süß", "café au lait, süss", "ｃafé au lait, süß", "café au lait, süß "} {
		if got, err := Prepare([]byte(other)); err != nil || string(got) == want {
			t.Errorf("%+q becomes %+q, %v", other, got, err)
		}
	}
}

func TestControlCharactersAreNoPartOfNewPasswords(t *testing.T) {
	for _, typed := range []string{"a\nb", "a\x00b", "a\tb", "\x7f", "\xff"} {
		if got, err := Prepare([]byte(typed)); !errors.Is(err, fault.Malformed) {
			t.Errorf("%q: got %q, %v, want Malformed", typed, got, err)
		}
		if forms := Forms([]byte(typed)); len(forms) != 1 || string(forms[0]) != typed {
			t.Errorf("%q has the forms %q", typed, forms)
		}
	}
}
