package yamlfile

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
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

func TestEveryFormOfALongKeyIsCounted(t *testing.T) {
	long, items := strings.Repeat("k", 1<<17), "["+strings.Repeat("a,", 600)+"]"
	for _, form := range []string{
		"? KEY #c\n: LIST", "{\"KEY\" #c\n : LIST}", "? KEY\n#c\n#d\n: LIST", "? 'KEY'\n  LIST", "? KEY\n  x\n: LIST",
		"? |\n  KEY\n: LIST", "? >\n  KEY\n#c\n: LIST", "? 'KEY\n  x' #c\n: LIST",
		"&a KEY:\n  b: LIST", "!!str KEY:\n  b: LIST", "&a !!str KEY:\n  b: LIST", "? &a KEY #c\n: LIST",
		// The parser nests these although the indentation does not.
		"KEY: !!map\nb: LIST", "KEY:\n  &a\nb: LIST", "{KEY:\nb: LIST}", "KEY:\n-\nb: LIST", "{KEY: {a:\n'b': 'c'\n}, d: LIST}}",
	} {
		text := strings.NewReplacer("KEY", long, "LIST", items).Replace(form)
		if err := CheckNesting([]byte(text)); !errors.Is(err, errLongKeys) {
			t.Errorf("%q: got %v, want %v", form, err, errLongKeys)
		}
	}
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
	text.WriteString("}\n" + strings.Repeat("- <<: *a\n", 1000) + "- *undefined\n")
	if _, err := Parse([]byte(text.String())); !errors.Is(err, errManyValues) {
		t.Errorf("got %v, want %v", err, errManyValues)
	}
}

// keyCounter finds the largest number of long keys in one path of a tree.
type keyCounter struct {
	key  string
	most int
}

func (c *keyCounter) Visit(n ast.Node) ast.Visitor {
	if n != nil {
		c.most = max(c.most, strings.Count(n.GetPath(), c.key))
	}
	return c
}

// TestEstimateFollowsTheParser compares the estimate with the paths that the parser builds for random documents.
func TestEstimateFollowsTheParser(t *testing.T) {
	key := strings.Repeat("k", 60)
	pieces := []string{
		"KEY: ", "KEY:\n", "KEY:\n", "KEY: x\n", "'KEY' ", "? KEY", ": ", "- ", "-\n", "\n", "\n", " ", "  ", " #c\n",
		"&a ", "&a\n", "*a ", "!!map\n", "!!str ", "!t\n", "[", "]", "{", "}", ", ", "x", "|\n",
	}
	r, parsed := rand.New(rand.NewPCG(1, 2)), 0
	for range 3000 {
		var text string
		for i := range 2 + r.IntN(9) {
			text += strings.Replace(pieces[r.IntN(len(pieces))], "KEY", fmt.Sprint(key, i), 1)
		}
		file, err := parser.ParseBytes([]byte(text), 0)
		if err != nil {
			continue
		}
		parsed++
		actual, estimate := keyCounter{key: key}, 0
		for _, doc := range file.Docs {
			ast.Walk(&actual, doc)
		}
		for _, doc := range documents(lexer.Tokenize(text)) {
			var n nesting
			for _, tk := range doc.Group.Tokens {
				n.add(tk)
				estimate = max(estimate, n.top().keyBytes/len(key))
			}
		}
		if estimate < actual.most {
			t.Fatalf("%q: estimated %d nested keys, want %d", strings.ReplaceAll(text, key, "k"), estimate, actual.most)
		}
	}
	if parsed < 100 {
		t.Errorf("only %d documents are valid", parsed)
	}
}
