package yamlfile

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// nested returns a document with the given number of levels for each way of nesting.
func nested(levels int) map[string]string {
	var indented, aliases strings.Builder
	aliases.WriteString("a0: &a0 x\n")
	for i := range levels {
		fmt.Fprintf(&indented, "%*sa:\n", i, "")
		if i > 0 {
			fmt.Fprintf(&aliases, "a%d: &a%d [*a%d]\n", i, i, i-1)
		}
	}
	return map[string]string{
		"brackets":    strings.Repeat("[", levels) + "x" + strings.Repeat("]", levels),
		"braces":      strings.Repeat("{a: ", levels) + "x" + strings.Repeat("}", levels),
		"dashes":      strings.Repeat("- ", levels) + "x",
		"indentation": indented.String(),
		"aliases":     aliases.String(),
	}
}

func TestNestingIsLimited(t *testing.T) {
	for name, text := range nested(maxDepth) {
		if _, err := Parse([]byte(text)); err != nil {
			t.Errorf("%d levels of %s: %v", maxDepth, name, err)
		}
	}
	for name, text := range nested(maxDepth + 1) {
		if _, err := Parse([]byte(text)); !errors.Is(err, errTooDeep) {
			t.Errorf("%d levels of %s: got %v, want %v", maxDepth+1, name, err, errTooDeep)
		}
	}
}

func TestNestingIsCheckedBeforeParsing(t *testing.T) {
	long := strings.Repeat("k", 1<<17)
	for name, c := range map[string]struct {
		text string
		want error
	}{
		"unclosed brackets":     {strings.Repeat("[", 20000), errTooDeep},
		"explicit keys":         {strings.Repeat("? ", 20000), errTooDeep},
		"dashes in brackets":    {"[" + strings.Repeat("- ", 20000), errTooDeep},
		"long key, flow list":   {long + ": [" + strings.Repeat("a,", 2000) + "]", errLongKeys},
		"long key, block list":  {long + ":\n" + strings.Repeat("- a\n", 2000), errLongKeys},
		"long key in braces":    {"{" + long + ": [" + strings.Repeat("a,", 2000) + "]}", errLongKeys},
		"brackets in a string":  {"a: '" + strings.Repeat("[", 20000) + "'", nil},
		"brackets in a comment": {"a: b # " + strings.Repeat("[", 20000), nil},
		"a wide line":           {"[" + strings.Repeat("{a: 1, b: [2]}, c: 3, ", 2000) + "]", nil},
		"a long list":           {"a:\n" + strings.Repeat("- b: 1\n  c:\n  - 2\n", 2000), nil},
	} {
		if err := CheckNesting([]byte(c.text)); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestAliasesCannotMultiplyALongKey(t *testing.T) {
	text := "a: &a [" + strings.Repeat("x,", 2000) + "]\n" + strings.Repeat("k", 1<<17) + ": *a\n"
	if _, err := Parse([]byte(text)); !errors.Is(err, errLongKeys) {
		t.Errorf("got %v, want %v", err, errLongKeys)
	}
}
