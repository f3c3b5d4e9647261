package rules

import (
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/cost"
	"cel.dev/cel-go/common/env"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
)

// Limits on a rule.
const (
	MaxBytes  = 4 << 10 // length of the rule's text
	CostLimit = 10_000  // in CEL cost units

	maxNodes       = 1000
	maxDepth       = 40
	maxLoops       = 8
	maxNestedLoops = 2
	maxPattern     = 128 // instructions in a compiled regular expression
	maxPatternText = 256 // bytes in a regular expression
)

// functions lists the functions that rules may call, with their allowed overloads. Nil allows all overloads.
var functions = map[string][]string{
	operators.Conditional: nil, operators.LogicalAnd: nil, operators.LogicalOr: nil, operators.LogicalNot: nil,
	operators.Equals: nil, operators.NotEquals: nil,
	operators.Less: nil, operators.LessEquals: nil, operators.Greater: nil, operators.GreaterEquals: nil,
	operators.Add: nil, operators.Subtract: nil, operators.Multiply: nil, operators.Divide: nil, operators.Modulo: nil,
	operators.Negate: nil, operators.Index: nil, operators.In: nil,
	operators.NotStrictlyFalse: nil, // used in the expansion of the all and exists macros

	overloads.Size: nil, overloads.Contains: nil, overloads.StartsWith: nil, overloads.EndsWith: nil, overloads.Matches: nil,
	overloads.TypeConvertInt: nil, overloads.TypeConvertDouble: nil, overloads.TypeConvertString: nil,
	overloads.TypeConvertTimestamp: nil, overloads.TypeConvertDuration: nil,

	// Exclude the time zone overloads, which read files.
	overloads.TimeGetFullYear:     {overloads.TimestampToYear},
	overloads.TimeGetMonth:        {overloads.TimestampToMonth},
	overloads.TimeGetDayOfYear:    {overloads.TimestampToDayOfYear},
	overloads.TimeGetDate:         {overloads.TimestampToDayOfMonthOneBased},
	overloads.TimeGetDayOfMonth:   {overloads.TimestampToDayOfMonthZeroBased},
	overloads.TimeGetDayOfWeek:    {overloads.TimestampToDayOfWeek},
	overloads.TimeGetHours:        {overloads.TimestampToHours, overloads.DurationToHours},
	overloads.TimeGetMinutes:      {overloads.TimestampToMinutes, overloads.DurationToMinutes},
	overloads.TimeGetSeconds:      {overloads.TimestampToSeconds, overloads.DurationToSeconds},
	overloads.TimeGetMilliseconds: {overloads.TimestampToMilliseconds, overloads.DurationToMilliseconds},
}

var macros = []string{operators.All, operators.Exists, operators.ExistsOne, operators.Map, operators.Filter}

// celEnv returns the shared, immutable environment for all rules.
var celEnv = sync.OnceValues(func() (*cel.Env, error) {
	subset := env.NewLibrarySubset().AddIncludedMacros(macros...)
	for name, ids := range functions {
		f := env.NewFunction(name)
		for _, id := range ids {
			f.Overloads = append(f.Overloads, env.NewOverload(id, nil, nil))
		}
		subset.AddIncludedFunctions(f)
	}
	options := []cel.EnvOption{
		cel.StdLib(cel.StdLibSubset(subset)),
		cel.CrossTypeNumericComparisons(true),
		cel.ParserRecursionLimit(maxDepth),
		cel.ParserExpressionSizeLimit(MaxBytes),
		cel.ParserErrorRecoveryLimit(1),
		cel.ExpressionNodeLimit(maxNodes),
		cel.ASTValidators(cel.ValidateComprehensionNestingLimit(maxNestedLoops)),
		cel.ExtendedValidations(),
	}
	for i := range variables {
		options = append(options, cel.Variable(variables[i].name, variables[i].typ))
	}
	return cel.NewCustomEnv(options...)
})

// newProgram builds the program for a checked rule, with constant folding, precompiled patterns and cost tracking.
func newProgram(e *cel.Env, checked *cel.Ast, further ...cel.EvalOption) (cel.Program, error) {
	return e.Program(checked,
		cel.EvalOptions(append(further, cel.OptOptimize, cel.OptTrackCost)...),
		cel.CostLimit(CostLimit),
		cel.CostTrackerOptions(
			cost.OverloadTracker(overloads.Matches, matchCost),
			cost.OverloadTracker(overloads.MatchesString, matchCost),
		))
}

// matchCost returns the CEL cost of a regular expression match: one unit per input character. CEL's default cost is
// based on the pattern's length, which underestimates patterns such as `(.{50}){2}`. The pattern can be ignored here
// because it is a constant of at most maxPattern instructions.
func matchCost(args []ref.Val, _ ref.Val) *uint64 {
	units := uint64(1)
	if s, ok := args[0].(traits.Sizer); ok {
		if n, ok := s.Size().(types.Int); ok && n > 0 {
			units += uint64(n)
		}
	}
	return &units
}

// estimator supplies input sizes for CEL's static cost estimate.
type estimator struct{}

var _ cost.Estimator = estimator{}

// EstimateSize returns the assumed maximum size of a variable or list element.
func (estimator) EstimateSize(node cost.AstNode) *cost.SizeEstimate {
	path := node.Path()
	switch {
	case len(path) == 1 && path[0] == frameworksName:
		return upTo(frameworkCount)
	case len(path) == 2 && path[0] == frameworksName && path[1] == "@items":
		return upTo(frameworkSize)
	case len(path) == 1 && variableByName[path[0]] != nil && variableByName[path[0]].typ == cel.StringType:
		return upTo(nameSize)
	default:
		return nil
	}
}

// EstimateCallCost estimates pattern matching consistently with matchCost, and bounds the result size of string
// conversions.
func (estimator) EstimateCallCost(_, overload string, target *cost.AstNode, args []cost.AstNode) *cost.CallEstimate {
	switch overload {
	case overloads.Matches, overloads.MatchesString:
		subject := args[0]
		if target != nil {
			subject = *target
		}
		size := cost.UnknownSizeEstimate()
		if known := subject.ComputedSize(); known != nil {
			size = *known
		}
		return &cost.CallEstimate{CostEstimate: size.Add(cost.FixedSizeEstimate(1)).AsCost()}
	case overloads.BoolToString, overloads.IntToString, overloads.UintToString, overloads.DoubleToString,
		overloads.TimestampToString, overloads.DurationToString:
		return &cost.CallEstimate{CostEstimate: cost.FixedCostEstimate(1), ResultSize: upTo(40)}
	default:
		return nil
	}
}

func upTo(n uint64) *cost.SizeEstimate { return &cost.SizeEstimate{Max: n} }
