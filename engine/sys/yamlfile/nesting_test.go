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

func TestAliasesCannotMultiplyALongKey(t *testing.T) {
	text := "a: &a [" + strings.Repeat("x,", 2000) + "]\n? " + strings.Repeat("k", 1<<17) + "\n: *a\n"
	if _, err := Parse([]byte(text)); !errors.Is(err, errLongKeys) {
		t.Errorf("got %v, want %v", err, errLongKeys)
	}
}

func TestAnAliasAsAKeyIsCounted(t *testing.T) {
	long, items := strings.Repeat("k", 1<<17), "["+strings.Repeat("a,", 600)+"]"
	if _, err := Parse([]byte("a: &a " + long + "\n*a : " + items)); !errors.Is(err, errLongKeys) {
		t.Errorf("an alias as a key: got %v, want %v", err, errLongKeys)
	}
}

// Merging copies a mapping's entries, so it must stop before the whole document is converted.
func TestMergesAreLimitedDuringConversion(t *testing.T) {
	var text strings.Builder
	text.WriteString("- &a {")
	for i := range 1100 {
		fmt.Fprintf(&text, "k%d: 1, ", i)
	}
	text.WriteString("}\n" + strings.Repeat("- <<: *a\n", 1000) + "- !unsupported a\n")
	if _, err := Parse([]byte(text.String())); !errors.Is(err, errManyValues) {
		t.Errorf("got %v, want %v", err, errManyValues)
	}
}

// The text ends with a syntax error, which only the parser would report.
func TestOversizedTextIsRejectedBeforeParsing(t *testing.T) {
	_, err := Parse([]byte("[" + strings.Repeat("a,", MaxValues)))
	if !strings.Contains(fmt.Sprint(err), "lines and values") {
		t.Errorf("got %v, want an error about the number of values", err)
	}
}
