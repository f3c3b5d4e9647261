package rules

import (
	"slices"
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// source is who determines the value of a variable. The zero value is invalid.
type source uint8

const (
	fromAppliance source = iota + 1
	fromAdministrator
	// fromOperation describes the operation that runs. A caller gets another value only by requesting another operation.
	fromOperation
	// fromDeveloper is a claim by the application's creator, which nothing verifies.
	fromDeveloper
	// fromApplicationName is a unique value that contains the application's name. Only the whole value is reliable.
	fromApplicationName
)

// Warnings returns a warning for each value that a rule trusts although developers choose it. It returns nil for a rule
// that does not compile.
func Warnings(text string) []string {
	found, err := referencesOf(text)
	if err != nil {
		return nil
	}
	var list []string
	for _, v := range variables {
		switch partly, read := found[v.name]; {
		case read && v.source == fromDeveloper:
			list = append(list, "the rule trusts "+v.name+", which developers choose for their applications; check "+
				"the value before you grant access, and do not rely on it in a self-service context")
		case partly && v.source == fromApplicationName:
			list = append(list, "the rule trusts a part of "+v.name+", which contains a name that developers choose; "+
				"compare the whole value")
		}
	}
	return list
}

// ChangedVariable returns the name of a variable that a rule reads and that differs between two identities, or "". A rule
// that does not compile counts as reading every variable that it may name, because a newer release may have accepted it.
func ChangedVariable(text string, before, after Identity) string {
	for _, v := range variables {
		// Searching the text first avoids compiling most rules.
		if !strings.Contains(text, v.name[strings.LastIndexByte(v.name, '.')+1:]) ||
			v.get(&Input{Identity: before}).Equal(v.get(&Input{Identity: after})) == types.True {
			continue
		}
		found, err := referencesOf(text)
		if _, read := found[v.name]; read || err != nil {
			return v.name
		}
	}
	return ""
}

// references has an entry for each variable that a rule reads. The entry is true if the rule does more with the value
// than test it for equality or membership.
type references map[string]bool

func referencesOf(text string) (references, error) {
	found := references{}
	_, err := recoverCompile(func() (*references, error) {
		_, checked, err := check(text)
		if err != nil {
			return nil, err
		}
		for _, e := range ast.MatchDescendants(ast.NavigateAST(checked.NativeRep()), ast.KindMatcher(ast.IdentKind)) {
			if name := strings.TrimPrefix(e.AsIdent(), "."); variableByName[name] != nil {
				found[name] = found[name] || !comparedWhole(e)
			}
		}
		return &found, nil
	})
	return found, err
}

func comparedWhole(e ast.NavigableExpr) bool {
	parent, ok := e.Parent()
	return ok && parent.Kind() == ast.CallKind &&
		slices.Contains([]string{operators.Equals, operators.NotEquals, operators.In}, parent.AsCall().FunctionName())
}
