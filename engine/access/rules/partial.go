package rules

import (
	"slices"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"

	"cryptoserve/engine/fault"
)

// Partial is a rule that can be evaluated with some variables unknown. It is immutable and safe for concurrent use.
type Partial struct {
	*Rule

	partial cel.Program
}

// CompilePartial is like Compile, but returns a Partial, which is slower to evaluate.
func CompilePartial(text string) (*Partial, error) {
	return recoverCompile(func() (*Partial, error) {
		e, checked, err := check(text)
		if err != nil {
			return nil, err
		}
		r, err := newRule(e, checked)
		if err != nil {
			return nil, err
		}
		p, err := newProgram(e, checked, cel.OptPartialEval)
		if err != nil {
			return nil, fault.Wrap(fault.Internal, "rules.compile", "", err)
		}
		return &Partial{r, p}, nil
	})
}

// EvalWithout is like Eval, but treats the named variables as unknown. If the result depends on any of them, it returns
// their names instead of a result.
func (r *Partial) EvalWithout(in *Input, unknown []string) (pass bool, missingInputs []string, err error) {
	if len(unknown) == 0 {
		pass, err = r.Eval(in)
		return pass, nil, err
	}
	patterns := make([]*cel.AttributePatternType, len(unknown))
	for i, name := range unknown {
		patterns[i] = cel.AttributePattern(name)
	}
	vars, err := cel.PartialVars((*activation)(in), patterns...)
	if err != nil {
		return false, nil, fault.Wrap(fault.Internal, "rules.eval", "", err)
	}
	out, _, err := r.partial.Eval(vars)
	missing, open := out.(*types.Unknown)
	if !open {
		pass, err = evalResult(out, err)
		return pass, nil, err
	}
	for _, id := range missing.IDs() {
		trails, _ := missing.GetAttributeTrails(id)
		for _, t := range trails {
			if !slices.Contains(missingInputs, t.Variable()) {
				missingInputs = append(missingInputs, t.Variable())
			}
		}
	}
	slices.Sort(missingInputs)
	return false, missingInputs, nil
}

// Fields returns the full names of the variables that start with root and a dot. For example, Fields("context")
// includes "context.name".
func Fields(root string) []string {
	names := fields(root)
	for i := range names {
		names[i] = root + "." + names[i]
	}
	return names
}
