package rules

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/interpreter"

	"cryptoserve/engine/fault"
)

// Rule is a compiled rule. It is immutable and safe for concurrent use.
type Rule struct {
	program   cel.Program
	readsSize bool
	readsTime bool
}

// Compile compiles a rule. It returns fault.Malformed, with the position if known, if the text is empty, has a syntax
// or type error, references an unknown name, is not boolean, or exceeds a limit in the package comment. The error may
// quote names from the text, but never input values.
func Compile(text string) (*Rule, error) {
	return recoverCompile(func() (*Rule, error) { return compile(text) })
}

// recoverCompile converts a panic in the CEL library to an error. Every node compiles every stored rule, so a panic
// would crash all nodes, and would do so again after each restart.
func recoverCompile[R any](compile func() (*R, error)) (r *R, err error) {
	defer func() {
		if v := recover(); v != nil {
			r, err = nil, fault.Wrap(fault.Malformed, "rules.compile", "the rule cannot be compiled", fmt.Errorf("panic: %v", v))
		}
	}()
	return compile()
}

func compile(text string) (*Rule, error) {
	e, checked, err := check(text)
	if err != nil {
		return nil, err
	}
	return newRule(e, checked)
}

func newRule(e *cel.Env, checked *cel.Ast) (*Rule, error) {
	p, err := newProgram(e, checked)
	if err != nil {
		// Constant folding failed, so every evaluation would fail too.
		return nil, fault.Wrap(fault.Malformed, "rules.compile", "a constant expression in the rule cannot be evaluated", err)
	}

	tree := checked.NativeRep()
	return &Rule{program: p, readsSize: reads(tree, SizeName), readsTime: reads(tree, nowName)}, nil
}

// check parses and type-checks a rule, and enforces the limits.
func check(text string) (*cel.Env, *cel.Ast, error) {
	switch {
	case strings.TrimSpace(text) == "":
		return nil, nil, compileError("the rule is empty")
	case len(text) > MaxBytes:
		return nil, nil, compileError(fmt.Sprintf("the rule must be at most %d bytes", MaxBytes))
	case !utf8.ValidString(text):
		return nil, nil, compileError("the rule must be valid UTF-8")
	}
	e, err := celEnv()
	if err != nil {
		return nil, nil, fault.Wrap(fault.Internal, "rules.compile", "", err)
	}
	parsed, issues := e.Parse(text)
	if issues.Err() != nil {
		return nil, nil, compileErrorFrom(issues, nil)
	}
	if err := checkShape(parsed.NativeRep()); err != nil {
		return nil, nil, err
	}
	checked, issues := e.Check(parsed)
	if issues.Err() != nil {
		return nil, nil, compileErrorFrom(issues, parsed.NativeRep())
	}
	if err := checkTypes(checked.NativeRep()); err != nil {
		return nil, nil, err
	}
	if t := checked.OutputType(); t.Kind() != types.BoolKind {
		return nil, nil, compileError("the rule must evaluate to a bool, not " + sanitize(cel.FormatCELType(t)))
	}
	cost, err := e.EstimateCost(checked, estimator{})
	if err != nil {
		return nil, nil, fault.Wrap(fault.Internal, "rules.compile", "", err)
	}
	if cost.Max > CostLimit {
		return nil, nil, compileError(fmt.Sprintf(
			"the rule's estimated cost exceeds %d units; simplify its loops and string concatenations", CostLimit))
	}
	return e, checked, nil
}

// Dynamic reports whether the rule reads the "data.size" or "now" variable. If it does not, its result depends only on
// the algorithm, context, identity, operation and operation class, and may be cached.
func (r *Rule) Dynamic() bool { return r.readsSize || r.readsTime }

// ReadsTime reports whether the rule reads the "now" variable, so that its result is valid only for one instant.
func (r *Rule) ReadsTime() bool { return r.readsTime }

// Eval reports whether the rule allows an operation. It returns fault.Forbidden if evaluation fails because of division
// by zero, overflow, a missing key or index, a failed conversion, or exceeding CostLimit. The error names the cause
// without quoting values. Callers must treat an error as a violation.
func (r *Rule) Eval(in *Input) (bool, error) {
	out, _, err := r.program.Eval((*activation)(in))
	return evalResult(out, err)
}

func evalResult(out ref.Val, err error) (bool, error) {
	if err != nil {
		return false, fault.Wrap(fault.Forbidden, "rules.eval", "rule evaluation failed: "+failureDetail(err), err)
	}
	pass, ok := out.(types.Bool)
	if !ok {
		return false, fault.New(fault.Internal, "rules.eval", "the rule did not evaluate to a bool")
	}
	return bool(pass), nil
}

// evalFailures maps substrings of CEL errors, which may quote input values, to messages that are safe to return.
// cel-go reports these failures only as text.
var evalFailures = []struct{ part, detail string }{
	{"division by zero", "division by zero"},
	{"modulus by zero", "division by zero"},
	{"overflow", "number out of range"},
	{"range error", "number out of range"},
	{"no such key", "map key not found"},
	{"index", "list index out of range"},
	{"conversion", "invalid string conversion"},
	{"parsing", "invalid string conversion"},
	{"invalid", "invalid string conversion"},
}

func failureDetail(err error) string {
	var cancelled interpreter.EvalCancelledError
	if errors.As(err, &cancelled) && cancelled.Cause == interpreter.CostLimitExceeded {
		return "cost limit exceeded"
	}
	for _, f := range evalFailures {
		if strings.Contains(err.Error(), f.part) {
			return f.detail
		}
	}
	return "unexpected error"
}
