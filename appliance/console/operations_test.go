package console

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestEveryOperationIsLinked checks that the code of some page names each operation. Many buttons appear only in rare
// cluster states, so the test reads the source instead of rendering pages. Operations are declared in package-level
// variables, so a name in a function body is a reference.
func TestEveryOperationIsLinked(t *testing.T) {
	testenv.Convention(t)
	paths, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	linked := map[string]bool{decideDeviceOperation.name: true} // devicePage shows it
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		source, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range source.Decls {
			if function, ok := decl.(*ast.FuncDecl); ok {
				for node := range ast.Preorder(function) {
					if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
						name, _ := strconv.Unquote(literal.Value) // the parser has validated it
						linked[name] = true
					}
				}
			}
		}
	}
	for _, op := range allOperations {
		if !linked[op.name] && (op.after == "" || !linked[op.after]) {
			t.Errorf("no page links to operation %q; add its button to a page that views.go lists", op.name)
		}
	}
}
