package state

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// parseSource parses the package without its tests.
func parseSource(t *testing.T) (*token.FileSet, []*ast.File) {
	t.Helper()
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}

	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}

		file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return positions, files
}

func TestFileNamesShowWhatIsFrozen(t *testing.T) {
	testenv.Convention(t)
	known := regexp.MustCompile(`^((doc|apply|versions|rules)\.go$|(kinds|tables|view)[_.]|(rule|snapshot|plan)_)`)

	positions, files := parseSource(t)
	for _, file := range files {
		if name := positions.File(file.Pos()).Name(); !known.MatchString(name) {
			t.Errorf("%s: start the name with one of the prefixes that doc.go lists", name)
		}
	}
}

// The planner may change without a protocol version only as long as no command's result depends on it.
func TestNoRuleCallsThePlanner(t *testing.T) {
	testenv.Convention(t)
	positions, files := parseSource(t)
	inPlanner := func(at token.Pos) bool { return strings.HasPrefix(positions.Position(at).Filename, "plan_") }

	// Loading the imports would take seconds. Without them, the checker still resolves the package's own names, except
	// for the methods of a value that an imported function returns. The unexported ones are compared by name.
	info := &types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	checker := types.Config{Error: func(error) {}}
	_, _ = checker.Check("state", positions, files, info)

	plannerFunctions := map[string]types.Object{}
	for name, object := range info.Defs {
		if _, ok := object.(*types.Func); ok && inPlanner(name.Pos()) && !name.IsExported() {
			plannerFunctions[name.Name] = object
		}
	}
	if len(plannerFunctions) == 0 {
		t.Fatal("found no function in plan_*.go")
	}

	for _, file := range files {
		if inPlanner(file.Pos()) {
			continue
		}

		for node := range ast.Preorder(file) {
			var used types.Object
			switch node := node.(type) {
			case *ast.Ident:
				used = info.Uses[node]
			case *ast.SelectorExpr:
				if info.Uses[node.Sel] == nil {
					used = plannerFunctions[node.Sel.Name]
				}
			}

			if used != nil && inPlanner(used.Pos()) {
				t.Errorf("%s uses %s of the planner; move that to a rule_*.go file, where it is frozen",
					positions.Position(node.Pos()), used.Name())
			}
		}
	}
}
