package console

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"cryptoserve/tools/dev/testenv"
)

const formCasesFile = "../test/systemtest/testdata/forms.yaml"

// formCase has the fields of formCasesFile that say which form is submitted, and where.
type formCase struct {
	Form, Page, From, Button, Test string
}

// TestEveryFormHasACase checks that a test submits each form from each place that shows it.
func TestEveryFormHasACase(t *testing.T) {
	testenv.Convention(t)
	var cases []formCase
	if err := yaml.Unmarshal(readSource(t, formCasesFile), &cases); err != nil {
		t.Fatal(err)
	}

	forms := slices.Concat(formsInCode(t), formsInTemplates(t))
	for _, op := range allOperations {
		forms = append(forms, op.name)
	}

	covered := map[string]bool{}
	for _, c := range cases {
		if c.Form == "" {
			continue
		}
		if !slices.Contains(forms, c.Form) {
			t.Errorf("%s has a case for the unknown form %s", formCasesFile, c.Form)
		}
		if c.Test != "" && !c.isSubmittedByTest(t) {
			t.Errorf("%s does not submit %s", c.Test, c.Form)
		}
		covered[c.place()] = true
	}

	for _, form := range forms {
		if !covered[form] {
			t.Errorf("no test submits the form %s; add a case to %s", form, formCasesFile)
		}
	}
}

// place returns the function that shows an operation's form at another address, or else the form's name.
func (c *formCase) place() string {
	if c.From != "" {
		return c.From
	}
	return c.Form
}

func (c *formCase) isSubmittedByTest(t *testing.T) bool {
	t.Helper()
	submission := `\.(click|choose|press|submit)\("` + regexp.QuoteMeta(c.Button) + `"`
	if c.Button == "" {
		submission = `"` + regexp.QuoteMeta(c.Form) + `/`
	}
	return regexp.MustCompile(submission).Match(readSource(t, filepath.Join("..", c.Test)))
}

// formsInCode returns FILE.FUNCTION for each function that builds a form, or that shows an operation's form at another
// address than the operation's own.
func formsInCode(t *testing.T) (forms []string) {
	t.Helper()
	for _, file := range sourceFiles(t, "*.go") {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for _, decl := range source.Decls {
			function, ok := decl.(*ast.FuncDecl)
			if ok && slices.ContainsFunc(slices.Collect(ast.Preorder(function)), showsForm) {
				forms = append(forms, strings.TrimSuffix(file, ".go")+"."+function.Name.Name)
			}
		}
	}

	// These serve all operations, which have their own cases.
	shared := []string{"operations.page", "operations.operationPage", "run.runOperation", "procedures.embed"}
	return slices.DeleteFunc(forms, func(form string) bool { return slices.Contains(shared, form) })
}

func showsForm(node ast.Node) bool {
	const operationPageArguments = 4 // tells operation.page from other methods of that name

	switch n := node.(type) {
	case *ast.CompositeLit:
		name, ok := n.Type.(*ast.Ident)
		return ok && (name.Name == "formSpec" || name.Name == "settingsForm")
	case *ast.CallExpr:
		method, ok := n.Fun.(*ast.SelectorExpr)
		return ok && (method.Sel.Name == "embed" || method.Sel.Name == "page" && len(n.Args) == operationPageArguments)
	default:
		return false
	}
}

var (
	formTag    = regexp.MustCompile(`<form\b[^>]*>`)
	formAction = regexp.MustCompile(`action="([^"]*)"`)
)

// formsInTemplates returns TEMPLATE.ACTION for each form that a template declares, or TEMPLATE.query if it has no action.
func formsInTemplates(t *testing.T) (forms []string) {
	t.Helper()
	for _, file := range sourceFiles(t, "assets/*.html") {
		template := strings.TrimSuffix(filepath.Base(file), ".html")

		for _, tag := range formTag.FindAllString(string(readSource(t, file)), -1) {
			switch action := formAction.FindStringSubmatch(tag); {
			case action == nil:
				forms = append(forms, template+".query")
			case !strings.Contains(action[1], "{{"): // otherwise, it renders a form that the code builds
				forms = append(forms, template+"."+path.Base(action[1]))
			}
		}
	}
	return forms
}

func sourceFiles(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	return files
}

func readSource(t *testing.T, file string) []byte {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return content
}
