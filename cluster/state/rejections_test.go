package state

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

// rejectionsFile pins the rejections that are not released yet. releasedRejectionsFile has the others.
const rejectionsFile = "testdata/rejections.golden"

func pinnedRejections(t *testing.T) []string {
	return append(frozenLines(t, releasedRejectionsFile), splitLines(readText(t, rejectionsFile))...)
}

// TestRejectionTextsAreFrozen pins the kind, cause and text of every rejection. Outcomes are stored in the replicated
// state, so two releases that word one differently compute different state digests.
func TestRejectionTextsAreFrozen(t *testing.T) {
	testenv.Generator(t)

	released := frozenLines(t, releasedRejectionsFile)
	current := append(rejectionsInSource(t), interpolatedWords()...)
	for _, line := range released {
		if !slices.Contains(current, line) {
			t.Errorf("a released rejection was changed or removed; restore it in its rule_*.go file: %s", line)
		}
	}

	var unreleased strings.Builder
	slices.Sort(current)
	for _, line := range slices.Compact(current) {
		if !slices.Contains(released, line) {
			unreleased.WriteString(line + "\n")
		}
	}

	if testenv.Generating() && !t.Failed() {
		if err := os.WriteFile(rejectionsFile, []byte(unreleased.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if readText(t, rejectionsFile) != unreleased.String() {
		t.Errorf("%s is stale; check that these rejections cannot occur before protocol version %d is finalized, "+
			"then run 'make generate':\n%s", rejectionsFile, command.LatestVersion(), &unreleased)
	}
}

// TestEveryRejectionHasAMessage checks that a reworded rejection keeps all its values. Any other is shown as it is.
func TestEveryRejectionHasAMessage(t *testing.T) {
	testenv.Convention(t)
	for _, line := range pinnedRejections(t) {
		if strings.HasPrefix(line, "word for ") {
			continue
		}
		_, text, _ := strings.Cut(line, ": ")
		var values []string
		for i := range strings.Count(text, "%") {
			values = append(values, strconv.Itoa(7001+i))
			verb := strings.Index(text, "%")
			text = text[:verb] + values[i] + text[verb+2:]
		}
		message, ok := command.RejectionMessage(text)
		if !ok {
			continue
		}
		if strings.Contains(message, "%") || slices.ContainsFunc(values, func(v string) bool { return !strings.Contains(message, v) }) {
			t.Errorf("engine/record/command/rejections_frozen.go: the message for %q does not use its values: %s", text, message)
		}
	}
}

// rejectionLabels maps each function that constructs a rejection to its label in rejectionsFile.
var rejectionLabels = map[string]string{"rejection": "refused", "unauthenticated": "unauthenticated"}

// rejectionsInSource returns the arguments of each call in this package of a function in rejectionLabels.
func rejectionsInSource(t *testing.T) (lines []string) {
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if field, ok := node.(*ast.KeyValueExpr); ok && name != "apply.go" {
				if key, ok := field.Key.(*ast.Ident); ok && key.Name == "Detail" {
					t.Errorf("%s sets Outcome.Detail directly, which is not pinned; call rejection instead", name)
				}
			}
			call, ok := node.(*ast.CallExpr)
			if !ok {
				continue
			}
			if f, ok := call.Fun.(*ast.Ident); ok && rejectionLabels[f.Name] != "" {
				kind, text := template(call.Args[0]), template(call.Args[1])
				lines = append(lines, fmt.Sprintf("%s %s: %s", rejectionLabels[f.Name], kind, text))
			}
		}
	}
	return lines
}

// template renders the constant parts of a string expression, with %s for each variable part.
func template(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return text
		}
	case *ast.BinaryExpr:
		return template(e.X) + template(e.Y)
	case *ast.SelectorExpr:
		if p, ok := e.X.(*ast.Ident); ok && p.Name == "fault" {
			return e.Sel.Name
		}
	case *ast.CallExpr:
		if f, ok := e.Fun.(*ast.SelectorExpr); ok && f.Sel.Name == "Sprintf" {
			return template(e.Args[0])
		}
	}
	return "%s"
}

// interpolatedWords returns the values that rejections insert into their texts.
func interpolatedWords() []string {
	lines := []string{"word for a reused refresh token: " + string(CauseReuse)}
	for _, t := range tables {
		if t.quota != nil && t.quota.noun != "" {
			lines = append(lines, fmt.Sprintf("word for table %s: %s", t.name, t.quota.noun))
		}
	}
	for s := keys.StateUnknown; s <= keys.Destroyed; s++ {
		lines = append(lines, fmt.Sprintf("word for key state %d: %s", s, s))
	}
	for s := entity.ApprovalUnknown; s <= entity.ApprovalFailed; s++ {
		lines = append(lines, fmt.Sprintf("word for approval state %d: %s", s, s))
	}
	return lines
}
