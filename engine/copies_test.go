package engine_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

const copiesTable = "engine/copies_table_test.go"

// settingsType describes a struct that carries a record's settings. All lists are separated by spaces.
type settingsType struct {
	// other lists the fields that are not settings: identity, key material and bookkeeping.
	other string
	// omits maps a copy to the settings that it leaves out. A copy that is split over several functions lists them all.
	// Any entry makes its functions a copy, however few settings they assign.
	omits map[string]string
	// notCopies lists the functions that edit selected settings, or build a value that has no original.
	notCopies string
}

// A copy that forgets a field compiles, and then erases that setting. So a function that assigns several settings of a
// type must assign all of them. This test sees which fields are assigned; package copytest checks the values.
func TestNoCopyForgetsASetting(t *testing.T) {
	testenv.Convention(t)
	structs := findAssignments(shippedSource(t))

	for _, name := range slices.Sorted(maps.Keys(settingsTypes)) {
		if structs[name] == nil {
			t.Errorf("no shipped code assigns a field of %s; update %s", name, copiesTable)
			continue
		}
		for _, problem := range settingsTypes[name].problems(structs[name]) {
			t.Errorf("%s under %q in %s", problem, name, copiesTable)
		}
	}

	for name := range structs {
		_, listed := settingsTypes[name]
		if strings.HasPrefix(name, "wire.Change") && !listed {
			t.Errorf("%s updates a record; add it and the record's other types to %s", name, copiesTable)
		}
	}
}

func TestForgottenSettingsAreDetected(t *testing.T) {
	const text = `package probe
		type record struct{ ID, A, B, C, D, E int }
		type outer struct{ record }
		func IntVar(*int) {}
		func literal(r record) record { return record{A: r.A, B: r.B, C: r.C, D: r.D} }
		func promoted(o *outer) { o.A, o.B, o.C = 1, 2, 3; IntVar(&o.E) }
		func edit(r *record) { r.A = 1 }`

	s := shippedSource(t)
	file, err := parser.ParseFile(s.files, "probe.go", text, 0)
	if err != nil {
		t.Fatal(err)
	}
	probe, err := s.check("cryptoserve/probe", file)
	if err != nil {
		t.Fatal(err)
	}
	record := findAssignments(&source{files: s.files, packages: []*sourcePackage{probe}})["probe.record"]

	for want, omits := range map[string]map[string]string{
		"probe.literal does not set E;":    {"probe.promoted": "D"},
		"probe.promoted does not set D;":   {"probe.literal": "E"},
		"probe.edit does not set B C D E;": {"probe.literal probe.promoted": "", "probe.edit": ""},
		"does not omit A;":                 {"probe.literal probe.promoted": "A"},
		"probe.gone sets no field;":        {"probe.literal probe.promoted probe.gone": ""},
	} {
		got := settingsType{other: "ID", omits: omits}.problems(record)
		if len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want only %q", got, want)
		}
	}
}

// problems returns the forgotten settings of a struct, and the stale entries of its description.
func (d settingsType) problems(s *assignedStruct) (problems []string) {
	report := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }

	settings := namesExcept(s.fields, strings.Fields(d.other))
	for _, field := range namesExcept(strings.Fields(d.other), s.fields) {
		report("there is no field %s; remove it", field)
	}

	copies := slices.Sorted(maps.Keys(d.omits))
	listed := strings.Fields(d.notCopies + " " + strings.Join(copies, " "))
	functions := slices.Sorted(maps.Keys(s.assigned))
	for _, function := range namesExcept(listed, functions) {
		report("%s sets no field; rename or remove it", function)
	}

	for _, function := range namesExcept(functions, listed) {
		count := len(settings) - len(namesExcept(settings, s.assigned[function]))
		halfOfSmallStruct := count == 2 && len(settings) <= 4
		if count >= 3 || halfOfSmallStruct {
			copies = append(copies, function)
		}
	}

	for _, name := range copies {
		parts := strings.Fields(name)
		unset := settings
		for _, function := range parts {
			unset = namesExcept(unset, s.assigned[function])
		}

		omitted := strings.Fields(d.omits[name])
		if forgotten := namesExcept(unset, omitted); len(forgotten) > 0 {
			report("%s: %s does not set %s; copy it, or add an exception",
				s.positions[parts[0]], parts[0], strings.Join(forgotten, " "))
		}
		for _, field := range namesExcept(omitted, unset) {
			report("%s does not omit %s; remove the exception", parts[0], field)
		}
	}
	return problems
}

func namesExcept(names, unwanted []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(unwanted, name) })
}

// assignedStruct records which functions assign the fields of a struct type.
type assignedStruct struct {
	fields    []string
	assigned  map[string][]string // the fields that each function assigns
	positions map[string]string   // the file and line of each function
}

// findAssignments indexes the source by struct type. Types and functions are named as in "entity.Context", with the last
// element of their directory. A function literal counts toward the declaration that contains it.
func findAssignments(s *source) map[string]*assignedStruct {
	structs := map[string]*assignedStruct{}
	for _, p := range s.packages {
		for name, declaration := range topLevelDeclarations(p) {
			at := s.files.Position(name.Pos())
			finder := assignmentFinder{
				structs:  structs,
				info:     p.info,
				function: path.Base(p.name) + "." + receiverPrefix(declaration) + name.Name,
				position: fmt.Sprintf("%s/%s:%d", p.name, path.Base(at.Filename), at.Line),
			}
			for node := range ast.Preorder(declaration) {
				finder.visit(node)
			}
		}
	}
	return structs
}

// receiverPrefix returns "T." for a method of T or *T, and "" for any other declaration.
func receiverPrefix(declaration ast.Node) string {
	method, ok := declaration.(*ast.FuncDecl)
	if !ok || method.Recv == nil {
		return ""
	}
	return strings.TrimPrefix(types.ExprString(method.Recv.List[0].Type), "*") + "."
}

// topLevelDeclarations returns the functions, variables and constants of a package.
func topLevelDeclarations(p *sourcePackage) map[*ast.Ident]ast.Node {
	declarations := map[*ast.Ident]ast.Node{}
	for _, file := range p.files {
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				declarations[node.Name] = node
			case *ast.ValueSpec:
				declarations[node.Names[0]] = node
			default:
				return true
			}
			return false
		})
	}
	return declarations
}

// assignmentFinder adds the assignments of one function to structs.
type assignmentFinder struct {
	structs            map[string]*assignedStruct
	info               *types.Info
	function, position string
}

func (f *assignmentFinder) visit(node ast.Node) {
	switch node := node.(type) {
	case *ast.AssignStmt:
		for _, target := range node.Lhs {
			f.addTarget(target)
		}

	case *ast.CompositeLit:
		for _, element := range node.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				f.addField(f.info.TypeOf(node), types.ExprString(pair.Key))
			}
		}

	case *ast.CallExpr:
		bindsFlag := strings.HasSuffix(types.ExprString(node.Fun), "Var") // as in flags.IntVar(&request.Days, ...)
		if bindsFlag && len(node.Args) > 0 {
			f.addTarget(node.Args[0])
		}
	}
}

// addTarget records each field in an expression such as &a.B.C.
func (f *assignmentFinder) addTarget(target ast.Expr) {
	switch target := target.(type) {
	case *ast.UnaryExpr:
		f.addTarget(target.X)
	case *ast.SelectorExpr:
		f.addField(f.info.TypeOf(target.X), target.Sel.Name)
		f.addTarget(target.X)
	}
}

// addField records an exported field, and the embedded structs that it is promoted from.
func (f *assignmentFinder) addField(owner types.Type, name string) {
	if owner == nil {
		return
	}

	_, indexes, _ := types.LookupFieldOrMethod(owner, true, nil, name)
	for _, index := range indexes {
		if pointer, ok := owner.(*types.Pointer); ok {
			owner = pointer.Elem()
		}
		fields, ok := owner.Underlying().(*types.Struct)
		if !ok {
			return
		}

		s := f.structOf(owner, fields)
		s.assigned[f.function] = append(s.assigned[f.function], fields.Field(index).Name())
		s.positions[f.function] = f.position
		owner = fields.Field(index).Type()
	}
}

func (f *assignmentFinder) structOf(owner types.Type, fields *types.Struct) *assignedStruct {
	name := types.TypeString(types.Unalias(owner), func(p *types.Package) string { return path.Base(p.Path()) })
	if s := f.structs[name]; s != nil {
		return s
	}

	s := &assignedStruct{assigned: map[string][]string{}, positions: map[string]string{}}
	for field := range fields.Fields() {
		s.fields = append(s.fields, field.Name())
	}
	f.structs[name] = s
	return s
}
