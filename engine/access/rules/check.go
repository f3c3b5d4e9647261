package rules

import (
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"

	"cryptoserve/engine/fault"
)

// maxMessage is the maximum number of characters quoted from a CEL error. Some syntax errors are long because they list
// every token that the parser expected.
const maxMessage = 160

func compileError(detail string) *fault.Error {
	return fault.New(fault.Malformed, "rules.compile", detail)
}

// compileErrorAt returns a compile error with a 1-based line and column.
func compileErrorAt(at common.Location, detail string) *fault.Error {
	if at == nil || at.Line() < 1 {
		return compileError(detail)
	}
	return compileError(fmt.Sprintf("line %d, column %d: %s", at.Line(), at.Column()+1, detail))
}

// compileErrorFrom converts the earliest CEL issue to a compile error. The syntax tree, which may be nil, is used to
// explain unknown names.
func compileErrorFrom(issues *cel.Issues, parsed *ast.AST) *fault.Error {
	found := issues.Errors()
	if len(found) == 0 {
		return compileError("the rule cannot be parsed")
	}
	first := slices.MinFunc(found, func(a, b *cel.Error) int {
		if a.Location.Line() != b.Location.Line() {
			return a.Location.Line() - b.Location.Line()
		}
		return a.Location.Column() - b.Location.Column()
	})
	return compileErrorAt(first.Location, reword(first, parsed))
}

// reword makes common CEL errors easier to understand. Other messages are only sanitized.
func reword(e *cel.Error, parsed *ast.AST) string {
	if name, ok := quotedAfter(e.Message, "undeclared reference to '"); ok {
		object, field, qualified := strings.Cut(name, ".") // CEL names the field only if it resembles a known one
		if !qualified {
			field = selectedField(e.ExprID, parsed)
		}

		if all := fields(object); field != "" && len(all) > 0 {
			return fmt.Sprintf("%s has no field %s; available fields: %s", object, sanitize(field), strings.Join(all, ", "))
		}
		if all := fields(name); len(all) > 0 {
			return fmt.Sprintf("%s is not a value; use one of its fields: %s", name, strings.Join(all, ", "))
		}
		return fmt.Sprintf("unknown variable, function or macro %s", sanitize(name))
	}
	if name, ok := quotedAfter(e.Message, "found no matching overload for '"); ok {
		if name == operators.Conditional {
			name = "?:" // FindReverse does not handle this operator
		} else if symbol, ok := operators.FindReverse(name); ok {
			name = symbol
		}
		_, operands, _ := strings.Cut(e.Message, "' applied to '")
		return fmt.Sprintf("%s cannot be applied to %s", sanitize(name), sanitize(strings.TrimSuffix(operands, "'")))
	}
	return sanitize(e.Message)
}

// quotedAfter returns the text between the given prefix and the next single quote in message.
func quotedAfter(message, beginning string) (string, bool) {
	rest, ok := strings.CutPrefix(message, beginning)
	if !ok {
		return "", false
	}
	before, _, found := strings.Cut(rest, "'")
	return before, found
}

// selectedField returns "f" if the AST node with this ID is the operand x of an expression x.f, and "" otherwise.
func selectedField(id int64, parsed *ast.AST) string {
	field := ""
	if parsed != nil {
		ast.PreOrderVisit(parsed.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
			if e.Kind() == ast.SelectKind && e.AsSelect().Operand().ID() == id {
				field = e.AsSelect().FieldName()
			}
		}))
	}
	return field
}

// sanitize replaces unprintable characters with spaces and truncates message to maxMessage characters.
func sanitize(message string) string {
	message = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, message)
	if cut := []rune(message); len(cut) > maxMessage {
		message = string(cut[:maxMessage]) + " ..."
	}
	return message
}

// checkShape enforces structural limits on a parsed rule. It must run before type checking, because a rule that uses
// maps as map keys can make the inferred types grow exponentially.
func checkShape(parsed *ast.AST) error {
	var err error
	loops := 0
	ast.PreOrderVisit(parsed.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		detail := ""
		switch e.Kind() {
		case ast.StructKind:
			detail = "message literals are not supported"
		case ast.MapKind:
			for _, entry := range e.AsMap().Entries() {
				if entry.AsMapEntry().Key().Kind() != ast.LiteralKind {
					detail = "map keys must be constants"
				}
			}
		case ast.ComprehensionKind:
			loops++
			detail = checkLoop(e.AsComprehension(), loops)
		case ast.CallKind:
			detail = checkPattern(e.AsCall())
		default:
		}
		if detail != "" && err == nil {
			err = compileErrorAt(parsed.SourceInfo().GetStartLocation(e.ID()), detail)
		}
	}))
	return err
}

func checkLoop(loop ast.ComprehensionExpr, count int) string {
	name := loop.IterVar()
	switch {
	case count > maxLoops:
		return fmt.Sprintf("the rule has more than %d loops", maxLoops)
	case variableByName[name] != nil || len(fields(name)) > 0:
		return name + " is a predefined variable and cannot be used as a loop variable"
	default:
		return ""
	}
}

func checkPattern(call ast.CallExpr) string {
	args := call.Args()
	if call.FunctionName() != overloads.Matches || len(args) == 0 {
		return ""
	}
	pattern := args[len(args)-1]
	if pattern.Kind() != ast.LiteralKind {
		return "a regular expression must be a constant"
	}
	text, ok := pattern.AsLiteral().(types.String)
	if !ok {
		return "a regular expression must be a string"
	}
	if len(text) > maxPatternText {
		return fmt.Sprintf("a regular expression must be at most %d bytes", maxPatternText)
	}
	n, err := instructions(string(text))
	if err != nil {
		return "invalid regular expression: " + sanitize(err.Error())
	}
	if n > maxPattern {
		return fmt.Sprintf("the pattern compiles to %d instructions, but the limit is %d; reduce its repetition "+
			"counts", n, maxPattern)
	}
	return ""
}

// instructions returns the number of instructions in a compiled regular expression, which bounds the matching cost per
// character. cel-go v0.32.0 has its own limit for this, but it panics on counted repetitions such as x{3}, because it
// does not simplify the pattern first.
func instructions(pattern string) (int, error) {
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return 0, err
	}
	compiled, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return 0, err
	}
	return len(compiled.Inst), nil
}

// checkTypes restricts a rule to scalars and to lists and maps of scalars. Nested lists can reference the same list
// many times, which makes comparing them far more expensive than CEL estimates. For example, ten levels with eight
// references each take 2^30 comparisons.
func checkTypes(checked *ast.AST) error {
	var err error
	ast.PreOrderVisit(checked.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		if err == nil && !isAllowedType(checked.GetType(e.ID())) {
			name := sanitize(cel.FormatCELType(checked.GetType(e.ID())))
			err = compileErrorAt(checked.SourceInfo().GetStartLocation(e.ID()),
				"type "+name+" is not supported; use scalars, or lists and maps of scalars")
		}
	}))
	return err
}

func isAllowedType(t *types.Type) bool {
	switch t.Kind() {
	case types.ListKind, types.MapKind:
		for _, of := range t.Parameters() {
			if !isScalar(of) {
				return false
			}
		}
		return true
	default:
		return isScalar(t)
	}
}

func isScalar(t *types.Type) bool {
	switch t.Kind() {
	case types.BoolKind, types.IntKind, types.DoubleKind, types.StringKind, types.TimestampKind, types.DurationKind:
		return true
	default:
		return false
	}
}

// reads reports whether a checked rule references a variable.
func reads(checked *ast.AST, name string) bool {
	for _, r := range checked.ReferenceMap() {
		if r.Name == name {
			return true
		}
	}
	return false
}
