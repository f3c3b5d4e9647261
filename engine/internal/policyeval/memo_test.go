package policyeval

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func compileRule(t *testing.T, expression string) *rules.Rule {
	t.Helper()
	rule, err := rules.Compile(expression)
	if err != nil {
		t.Fatal(err)
	}
	return rule
}

func newPolicy(t *testing.T, name string, enforcement entity.Enforcement, expression string) *Compiled {
	t.Helper()
	record := &entity.Policy{Name: name, Enforcement: enforcement, Status: entity.Enabled}
	return &Compiled{Policy: record, Rule: compileRule(t, expression)}
}

func setIn(context string, policies ...*Compiled) *Set {
	return NewSet(policies, &entity.Context{Name: context}, nil, rbac.Encrypt, keys.Protect)
}

// A new rule input that differs between the items of a batch belongs in sizedInput. Policies that read an input which is
// neither there nor fixed must bypass the Memo, as those that read the time do.
func TestMemoKeyCoversEveryRuleInput(t *testing.T) {
	coveredBy := map[string]string{
		"Algorithm": "sizedInput.static",
		"Context":   "sizedInput.static",
		"Identity":  "sizedInput.static",
		"Operation": "sizedInput.static",
		"Class":     "sizedInput.static",
		"Bytes":     "sizedInput.size",
		"Time":      "Set.byTime",
	}

	for field := range reflect.TypeFor[rules.Input]().Fields() {
		if coveredBy[field.Name] == "" {
			t.Errorf("rules.Input.%s is not covered; add it to sizedInput, or exempt the rules that read it from the Memo", field.Name)
		}
	}
}

func TestMemoEvaluatesOncePerInput(t *testing.T) {
	passing, failing := compileRule(t, "data.size >= 0"), compileRule(t, "data.size < 0")
	policy := newPolicy(t, "size", entity.EnforceWarn, "data.size >= 0")
	set := setIn("c", policy)
	aes, _ := algs.Lookup(algs.AES256GCM)

	// The rule passes only the first time that a size is checked, so a repeated evaluation shows as a warning.
	evaluations := func(memo *Memo) (count int) {
		const sizes = 7

		for item := range 100 {
			first := item < sizes
			if policy.Rule = failing; first {
				policy.Rule = passing
			}

			warnings, _ := set.Check(memo, aes, item%sizes, time.Now, &audit.Record{})
			if first || len(warnings) > 0 {
				count++
			}
		}
		return count
	}

	if with, without := evaluations(&Memo{}), evaluations(nil); with != 7 || without != 100 {
		t.Errorf("got %d evaluations with a memo and %d without, want 7 and 100", with, without)
	}
}

// One memo serves items that differ in context, algorithm, size and time. Each gets the result of evaluating every policy.
func TestMemoDecidesLikeEvaluatingEachItem(t *testing.T) {
	policies := []*Compiled{
		newPolicy(t, "late", entity.EnforceAll, "now.getSeconds() % 5 != 0"),
		newPolicy(t, "large", entity.EnforceAll, "data.size < 3 || context.name == 'bulk'"),
		newPolicy(t, "short-key", entity.EnforceWarn, "data.size < 2 || algorithm.key_bits >= 256"),
		newPolicy(t, "both", entity.EnforceWarn, "data.size + now.getSeconds() % 3 < 3"),
		newPolicy(t, "failing", entity.EnforceNone, "10 / data.size > 0"),
	}
	withoutTime := slices.DeleteFunc(slices.Clone(policies), func(p *Compiled) bool { return p.Rule.ReadsTime() })
	sets := []*Set{setIn("bulk", policies...), setIn("c", policies...), setIn("bulk", withoutTime...), setIn("c", withoutTime...)}

	var memo Memo
	var record audit.Record
	var wantUnmet []string
	for item := range 1000 {
		set, size, now := sets[item%len(sets)], item%7, time.Unix(int64(item/3), 0)
		row, _ := algs.Lookup([]algs.Name{algs.AES128GCM, algs.AES256GCM, algs.AES192GCM}[item%3])

		in := set.Input
		in.Algorithm, in.Bytes, in.Time = rules.AlgorithmOf(row), int64(size), now

		var want Result
		for _, policy := range set.Dynamic {
			if met, _ := want.Add(policy, &in); !met && !slices.Contains(wantUnmet, policy.Name) {
				wantUnmet = append(wantUnmet, policy.Name)
			}
		}

		warnings, denial := set.Check(&memo, row, size, func() time.Time { return now }, &record)
		got := fmt.Sprint(warnings, denial, record.Policies)
		if want := fmt.Sprint(want.Warnings, want.Denial, strings.Join(wantUnmet, ",")); got != want {
			t.Fatalf("item %d: got %s, want %s", item, got, want)
		}
	}
}
