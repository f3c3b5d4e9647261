package rules

import (
	"slices"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"

	"cryptoserve/engine/fault"
)

// Partial is a rule that can also be evaluated where some of what it reads is not known. It is immutable, and goroutines may share it.
type Partial struct {
	*Rule

	partial cel.Program
}

// CompilePartial is Compile for a Partial, whose evaluation takes longer.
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

// EvalWithout is Eval without the variables of these names. When the answer depends on some of them it returns those, and no answer.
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

// Fields returns the names of the variables that begin with a word and a dot.
func Fields(root string) []string {
	names := fields(root)
	for i := range names {
		names[i] = root + "." + names[i]
	}
	return names
}
