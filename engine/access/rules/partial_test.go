package rules

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

func TestEvalWithout(t *testing.T) {
	in := &Input{
		Context: Context{Name: "user-pii", Frameworks: []string{"HIPAA"}}, Identity: Identity{ID: "app_1"}, Operation: "encrypt", Class: "protect", Bytes: 5,
		Time: time.Date(2026, 12, 24, 18, 0, 0, 0, time.UTC),
	}
	for _, c := range []struct {
		rule          string
		unknown       []string
		pass          bool
		missingInputs []string
	}{
		{"data.size < 10", nil, true, nil},
		{"data.size < 10", []string{"algorithm.name"}, true, nil},
		{"data.size < 10", []string{"data.size"}, false, []string{"data.size"}},
		{"operation == 'decrypt' || data.size < 10", []string{"data.size"}, false, []string{"data.size"}},
		{"operation == 'encrypt' || data.size < 10", []string{"data.size"}, true, nil},
		{"data.size < 10 && operation == 'decrypt'", []string{"data.size"}, false, nil},
		{"identity.team == 'red' && identity.name == 'x'", Fields("identity"), false, []string{"identity.name", "identity.team"}},
		{"context.frameworks.exists(f, f == 'HIPAA')", []string{"context.frameworks"}, false, []string{"context.frameworks"}},
		{"context.frameworks.exists(f, f == 'HIPAA')", []string{"context.pii"}, true, nil},
		{"now.getHours() < 12 ? data.size > 0 : context.pii", []string{"data.size"}, false, nil},
	} {
		r, err := CompilePartial(c.rule)
		if err != nil {
			t.Fatal(err)
		}
		pass, missingInputs, err := r.EvalWithout(in, c.unknown)
		if pass != c.pass || !slices.Equal(missingInputs, c.missingInputs) || err != nil {
			t.Errorf("%s without %v: %v, lacks %v, %v", c.rule, c.unknown, pass, missingInputs, err)
		}
	}
	r, err := CompilePartial("1 / data.size > 0")
	if err != nil {
		t.Fatal(err)
	}
	in.Bytes = 0
	if _, missingInputs, err := r.EvalWithout(in, []string{"now"}); err == nil || missingInputs != nil {
		t.Errorf("a rule without an answer: lacks %v, %v", missingInputs, err)
	}
	if _, err := CompilePartial("data.size"); err == nil {
		t.Error("a number is no rule")
	}
}

// TestAnswersWithoutAnInputHoldForEachValue evaluates random rules without some of what they read. An answer must be that of the whole
// evaluation whatever the rest is.
func TestAnswersWithoutAnInputHoldForEachValue(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	seed := rand.Uint64()
	g := ruleGenerator{rand.New(rand.NewPCG(seed, 0))}
	names := []string{"context.pii", "algorithm.approved", "data.size", "algorithm.key_bits", "identity.team", "context.frameworks", "now"}
	answers, open := 0, 0
	for range 800 {
		text := g.flag(4)
		r, err := CompilePartial(text)
		if err != nil { // a constant that cannot be computed
			continue
		}
		in := g.input()
		unknown := slices.DeleteFunc(slices.Clone(names), func(string) bool { return g.IntN(2) == 0 })
		pass, missingInputs, err := r.EvalWithout(in, unknown)
		if len(missingInputs) > 0 {
			open++
			if slices.ContainsFunc(missingInputs, func(name string) bool { return !slices.Contains(unknown, name) }) {
				t.Fatalf("%s lacks %v of %v (seed %d)", text, missingInputs, unknown, seed)
			}
			continue
		}
		answers++
		for range 20 {
			whole := g.input()
			for _, name := range names {
				if !slices.Contains(unknown, name) {
					keep(name, in, whole)
				}
			}
			if again, failure := r.Eval(whole); again != pass || (failure == nil) != (err == nil) {
				t.Fatalf("%s is %v, %v without %v, but %v, %v with %+v (seed %d)", text, pass, err, unknown, again, failure, whole, seed)
			}
		}
	}
	if answers < 50 || open < 50 {
		t.Errorf("%d rules had an answer and %d had none (seed %d)", answers, open, seed)
	}
}

// keep copies what the variable of this name reads.
func keep(name string, from, to *Input) {
	switch name {
	case "context.pii":
		to.Context.PII = from.Context.PII
	case "algorithm.approved":
		to.Algorithm.Approved = from.Algorithm.Approved
	case "data.size":
		to.Bytes = from.Bytes
	case "algorithm.key_bits":
		to.Algorithm.KeyBits = from.Algorithm.KeyBits
	case "identity.team":
		to.Identity.Team = from.Identity.Team
	case "context.frameworks":
		to.Context.Frameworks = from.Context.Frameworks
	case "now":
		to.Time = from.Time
	}
}

// ruleGenerator makes random rules, and inputs that they tell apart.
type ruleGenerator struct{ *rand.Rand }

func (g ruleGenerator) one(of ...string) string { return of[g.IntN(len(of))] }

func (g ruleGenerator) input() *Input {
	return &Input{
		Algorithm: Algorithm{KeyBits: g.IntN(3), Approved: g.IntN(2) == 0},
		Context:   Context{PII: g.IntN(2) == 0, Frameworks: [][]string{nil, {"red"}, {"HIPAA", "red"}, {"GDPR", "HIPAA"}}[g.IntN(4)]},
		Identity:  Identity{Team: g.one("", "red", "HIPAA")}, Bytes: int64(g.IntN(4)), Time: time.Unix(int64(g.IntN(3)*3600), 0),
	}
}

// flag returns a rule, or a part of one that is true or false. Some have no answer for some inputs.
func (g ruleGenerator) flag(depth int) string {
	if depth == 0 {
		return g.one("true", "false", "context.pii", "algorithm.approved", "identity.team == 'red'", "identity.team in ['red', 'blue']",
			"'HIPAA' in context.frameworks", "identity.team in context.frameworks", "context.frameworks[1] == 'HIPAA'", "identity.team.matches('^r.d$')",
			"{'red': true}[identity.team]", "now.getHours() == 1")
	}
	a, b := g.flag(depth-1), g.flag(depth-1)
	switch g.IntN(9) {
	case 0, 1:
		return "(" + a + " && " + b + ")"
	case 2, 3:
		return "(" + a + " || " + b + ")"
	case 4:
		return "!" + a
	case 5:
		return "(" + g.flag(depth-1) + " ? " + a + " : " + b + ")"
	case 6:
		return "(" + a + " == " + b + ")"
	case 7:
		return fmt.Sprintf("(%s %s %s)", g.number(depth-1), g.one("<", "==", ">="), g.number(depth-1))
	default:
		return fmt.Sprintf("context.frameworks.%s(f, f == 'red' %s %s)", g.one("all", "exists", "exists_one"), g.one("||", "&&"), g.flag(0))
	}
}

func (g ruleGenerator) number(depth int) string {
	if depth == 0 {
		return g.one("0", "1", "2", "data.size", "algorithm.key_bits", "size(context.frameworks)", "size(identity.team)")
	}
	return fmt.Sprintf("(%s %s %s)", g.number(depth-1), g.one("+", "-", "*", "/", "%"), g.number(0))
}
