package problem

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestProblemCodes checks that the code list includes every HTTP-only error. A missing code would be counted under
// another one.
func TestProblemCodes(t *testing.T) {
	testenv.Convention(t)
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var coded []string
	for _, name := range files {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(f, func(n ast.Node) bool {
			if c, ok := n.(*ast.CompositeLit); ok && len(c.Elts) > 1 {
				if kind, ok := c.Type.(*ast.Ident); ok && kind.Name == "httpError" {
					code, err := strconv.Unquote(c.Elts[1].(*ast.BasicLit).Value)
					if err != nil {
						t.Fatal(err)
					}
					coded = append(coded, code)
				}
			}
			return true
		})
	}
	listed := slices.Sorted(slices.Values(httpCodes))
	slices.Sort(coded)
	if !slices.Equal(slices.Compact(coded), listed) {
		t.Errorf("the source has the codes %v; update allCodes, which has %v", coded, listed)
	}
	if len(codeIndexes) != len(allCodes) {
		t.Errorf("a code is in the list twice: %v", allCodes)
	}
}
