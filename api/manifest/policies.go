package manifest

import (
	"context"
	"slices"
	"strings"
	"unicode"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/access/rules"
	"cryptoserve/engine/record/entity"
)

// enforcements lists the values of Policy.Enforcement from the weakest to the strictest.
var enforcements = []string{"none", "warn", "enforce"}

// strictness returns how strongly a policy is enforced. It is 0 if the policy has no effect.
func (p *Policy) strictness() int {
	if !p.Enabled {
		return 0
	}
	return slices.Index(enforcements, p.Enforcement)
}

func (p *planner) planPolicy(path string, declared Policy) {
	stored, exists := p.state.policies[declared.Name]
	current := Policy{Enabled: true, Enforcement: "enforce"}
	if exists {
		current = policyOf(stored)
	}
	merged := merge(p.File, path, current, declared)
	if merged.Expression+"\n" == current.Expression { // earlier releases stored the line break that ends a YAML block
		merged.Expression = current.Expression
	}
	want := merged
	want.Contexts, want.Operations = sortedSet(want.Contexts), sortedSet(want.Operations)
	if !p.deferPolicyContexts(&want, current) {
		p.checkPolicy(path, merged, current)
		return
	}
	change := Change{
		Action: "update", Kind: "policy", Name: want.Name, Fields: diff(current, want), phase: phaseUpdate,
		needs: rbac.ChangePolicy, Notes: rules.Warnings(want.Expression), // a dry run shows them too
	}
	switch {
	case !exists:
		change.Action, change.Fields = "create", p.createdFields(path, want)
		change.phase, change.needs = phaseAddPolicies, rbac.CreatePolicy
	case len(change.Fields) == 0:
		return
	case want.strictness() > current.strictness():
		change.phase = phaseAddPolicies
	case want.strictness() < current.strictness():
		change.phase = phaseRelaxPolicies
	}
	p.checkPolicy(path, merged, current)
	spec := wire.PolicySpec{
		Description: want.Description, Expression: want.Expression, Message: want.Message,
		Enforcement: want.Enforcement, Contexts: want.Contexts, Operations: want.Operations, Enabled: &want.Enabled,
		Revision: stored.Revision,
	}
	change.run = func(ctx context.Context, change *Change) (err error) {
		var saved wire.Policy
		if exists {
			saved, err = p.client.ChangePolicy(ctx, want.Name, spec)
		} else {
			saved, err = p.client.CreatePolicy(ctx, wire.CreatePolicyRequest{Name: want.Name, PolicySpec: spec})
		}
		for _, warning := range saved.Warnings {
			if !slices.Contains(change.Notes, warning) {
				change.Notes = append(change.Notes, warning)
			}
		}
		return err
	}
	p.add(change)
}

func (p *planner) checkPolicy(path string, want, current Policy) {
	before := len(p.problems)
	if !entity.ValidPlainName(want.Name) {
		p.reject(path+".name", plainNameRule)
	}
	p.checkText(path, "description", want.Description, current.Description, entity.DescriptionMax)
	p.checkText(path, "message", want.Message, current.Message, entity.MessageMax)
	if strings.ContainsFunc(want.Message, func(r rune) bool { return !unicode.IsPrint(r) }) {
		p.reject(path+".message", "must be a single line of printable text")
	}
	p.checkOneOf(path+".enforcement", want.Enforcement, enforcements...)
	switch {
	case want.Expression == "":
		p.reject(path+".expression", "is required")
	case want.Expression != current.Expression:
		p.check(path, entity.CheckRuleText(want.Expression))
		_, err := rules.Compile(want.Expression)
		p.check(path+".expression", err)
	}
	for i, name := range want.Contexts {
		if !slices.Contains(current.Contexts, name) {
			p.checkContextExists(item(path+".contexts", i), name)
		}
	}
	operations := []string{"protect", "process"}
	for _, action := range rbac.KeyActions() {
		operations = append(operations, string(action))
	}
	for i, name := range want.Operations {
		p.checkOneOf(item(path+".operations", i), name, operations...)
	}
	if len(p.problems) == before {
		record := entity.Policy{
			Tenant: p.caller.TenantID, Name: want.Name, Expression: want.Expression, Status: entity.Enabled,
			Contexts: sortedSet(want.Contexts),
		}
		p.check(path, record.Validate())
	}
}
