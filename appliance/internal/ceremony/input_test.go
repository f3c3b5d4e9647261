package ceremony

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// testShare is the printed form of a share that belongs to no cluster.
const testShare = `0669904 1543798 0025866 1163309
0569884 4688622 4512491 0035477
3191393 6442854 1304591 5128352
0401757 3692406 5039563 0054948
3458311 3740214 1856107 2126661
`

func TestShareFormats(t *testing.T) {
	utf16 := func(order unicode.Endianness, bom unicode.BOMPolicy) string {
		text, err := unicode.UTF16(order, bom).NewEncoder().String(strings.ReplaceAll(testShare, "\n", "\r\n"))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	replaced := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(testShare) }
	for name, text := range map[string]string{
		"CR line endings":      replaced("\n", "\r"),
		"UTF-8 with a BOM":     "\ufeff" + testShare,
		"UTF-16LE":             utf16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16BE without BOM": utf16(unicode.BigEndian, unicode.IgnoreBOM),
		"mixed encodings":      "Custodian: J\xfcrgen\n" + utf16(unicode.LittleEndian, unicode.UseBOM),
		"letters for digits":   replaced("0", "O", "1", "l"),
		"full-width digits":    replaced("3", "\uff13"),
		"hyphens":              replaced(" ", "-"),
		"no-break spaces":      replaced(" ", "\u00a0"),
		"no spaces":            replaced(" ", ""),
		"one line":             replaced("\n", " "),
		"one group per line":   replaced(" ", "\n"),
		"quoted":               "> " + replaced("\n", "\n> "),
	} {
		var out bytes.Buffer
		if s, err := ReadShare(t.Context(), strings.NewReader(text), &out); err != nil || s.Digits() != testShare {
			t.Errorf("%s: ReadShare did not return the test share (error %v)\n%s", name, err, &out)
		}
	}
}

func TestShareErrorNamesOnlyTheBadLine(t *testing.T) {
	lines := strings.SplitAfter(testShare, "\n")
	for want, second := range map[string]string{
		"input line 2: line 2, group 1 contains":   "S" + lines[1][1:],
		"input line 2: line 2, group 1 has 6":      lines[1][1:],
		"input line 2: this is line 3 of a share,": "",
	} {
		var out bytes.Buffer
		_, err := ReadShare(t.Context(), strings.NewReader(lines[0]+second+strings.Join(lines[2:], "")), &out)
		if !errors.Is(err, errNoShare) || !strings.Contains(err.Error(), want) || strings.Count(out.String(), "\n") != 1 {
			t.Fatalf("got %v, want only %q\n%s", err, want, &out)
		}
		for group := range strings.FieldsSeq(testShare) {
			if strings.Contains(out.String()+err.Error(), group[1:]) {
				t.Errorf("%q discloses part of the share", want)
			}
		}
	}
}
