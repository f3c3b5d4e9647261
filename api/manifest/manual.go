package manifest

import (
	"fmt"
	"maps"
	"slices"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

// This file handles the contexts that a manifest can refer to but not create. If one is missing, the changes that
// depend on it are reported as manual, and the rest of the manifest applies.

// TransitKey declares a key of the Vault-compatible API. Other objects refer to it as a context.
type TransitKey struct {
	Name       string `json:"name"`
	Type       string `json:"type"`
	Derived    bool   `json:"derived,omitempty"`
	Convergent bool   `json:"convergent,omitempty"`
}

func transitKeyOf(c wire.Context) TransitKey {
	return TransitKey{Name: c.Name, Type: c.Transit.Type, Derived: c.Transit.Derived, Convergent: c.Transit.Convergent}
}

// takeTransitKeys removes the contexts and named keys of transit keys from s, and returns those that are not deleted.
func (s *state) takeTransitKeys() (list []TransitKey) {
	for _, name := range slices.Sorted(maps.Keys(s.contexts)) {
		c := s.contexts[name]
		if c.Transit == nil {
			continue
		}
		if !c.Transit.Deleted {
			list = append(list, transitKeyOf(c))
		}
		delete(s.contexts, name)
		if s.keys[name].Context == name {
			delete(s.keys, name)
		}
	}
	return list
}

// undeclaredContexts returns the contexts that m refers to without declaring them.
func (m *Manifest) undeclaredContexts() []string {
	names := map[string]bool{}
	for _, k := range m.Keys {
		names[k.Context] = true
	}
	for _, policy := range m.Policies {
		for _, name := range policy.Contexts {
			names[name] = true
		}
	}
	for _, app := range m.Applications {
		for _, g := range app.Grants {
			names[g.Context] = true
		}
		for _, g := range app.SigningGrants {
			names[g.Context] = true
		}
	}
	for _, c := range m.Contexts {
		delete(names, c.Name)
	}
	for _, k := range m.TransitKeys {
		delete(names, k.Name)
	}
	return slices.Sorted(maps.Keys(names))
}

// addManual reports a change that the run cannot make. The remedy is an instruction to the user.
func (p *planner) addManual(c Change, remedy string) {
	c.setManual(remedy)
	p.add(c)
}

func (c *Change) setManual(remedy string) {
	c.Status, c.Notes = Manual, []string{remedy + ", then apply the file again"}
}

// planExternalContexts finds the declared transit keys and deleted contexts that the tenant lacks.
func (p *planner) planExternalContexts() {
	for i, name := range p.DeletedContexts {
		recreated := slices.ContainsFunc(p.Contexts, func(c Context) bool { return c.Name == name })
		if _, exists := p.state.contexts[name]; p.declare(item("deleted_contexts", i), "deleted context", name) && !exists && !recreated {
			p.missingContexts[name] = fmt.Sprintf("context %q was deleted; create it or remove the reference", name)
		}
	}
	for i, k := range p.TransitKeys {
		path := item("transit_keys", i)
		if !p.declare(path, "transit key", k.Name) {
			continue
		}
		stored, exists := p.state.contexts[k.Name]
		if stored.Transit != nil && !stored.Transit.Deleted {
			current := transitKeyOf(stored)
			p.checkImmutable(path, diff(current, merge(p.File, path, current, k)), "type", "derived", "convergent")
			continue
		}
		remedy := "import it with 'cryptoserve vault import FILE' or create it through the Vault-compatible API"
		if exists && stored.Transit == nil {
			remedy = "an ordinary context has this name; delete that context, or remove this entry to use it instead"
		}
		p.missingContexts[k.Name] = fmt.Sprintf("create the transit key %q", k.Name)
		p.addManual(Change{
			Action: "create", Kind: "transit-key", Name: k.Name, Fields: p.createdFields(path, k), phase: phaseCreateContexts,
		}, remedy)
	}
}

// deferPolicyContexts removes the missing contexts from a policy. It returns false if none remains, because a policy
// without contexts would apply to all of them.
func (p *planner) deferPolicyContexts(want *Policy, current Policy) bool {
	change := Change{Action: "update", Kind: "policy", Name: want.Name, phase: phaseUpdate}
	var remedy string
	want.Contexts = slices.DeleteFunc(want.Contexts, func(name string) bool {
		if p.missingContexts[name] == "" || slices.Contains(current.Contexts, name) {
			return false
		}
		if want.strictness() > 0 {
			p.unguarded = append(p.unguarded, name)
		}
		remedy, change.Fields = p.missingContexts[name], append(change.Fields, FieldChange{Field: "contexts", To: name})
		return true
	})
	if remedy == "" {
		return true
	}
	if current.Name == "" && len(want.Contexts) == 0 {
		change.Action = "create"
	}
	p.addManual(change, remedy)
	return len(want.Contexts) > 0
}

// deferGrants removes an application's new grants for missing contexts. It also removes each new prefix grant that
// would let the application use such a context before its policy exists.
func (p *planner) deferGrants(want, current *Application) {
	postpone := func(field string, grant any, remedy string) {
		p.addManual(Change{
			Action: "update", Kind: "application", Name: want.label(), Fields: []FieldChange{{Field: field, To: grant}},
			phase: phaseApplications,
		}, remedy)
	}
	want.Grants = slices.DeleteFunc(want.Grants, func(g wire.Grant) bool {
		remedy := p.missingContexts[g.Context]
		if remedy == "" || slices.ContainsFunc(current.Grants, func(c wire.Grant) bool { return c.Context == g.Context }) {
			return false
		}
		postpone("grants", g, remedy)
		return true
	})
	want.SigningGrants = slices.DeleteFunc(want.SigningGrants, func(g wire.SigningGrant) bool {
		remedy := p.missingContexts[g.Context]
		if remedy == "" || slices.ContainsFunc(current.SigningGrants, func(c wire.SigningGrant) bool { return c.Context == g.Context }) {
			return false
		}
		postpone("signing_grants", g, remedy)
		return true
	})
	want.PrefixGrants = slices.DeleteFunc(want.PrefixGrants, func(g wire.PrefixGrant) bool {
		i := slices.IndexFunc(p.unguarded, entity.PrefixGrant{Prefix: entity.PrefixOf(g.Pattern)}.Covers)
		if i < 0 || slices.ContainsFunc(current.PrefixGrants, func(c wire.PrefixGrant) bool { return c.Pattern == g.Pattern }) {
			return false
		}
		postpone("prefix_grants", g, "a policy must precede this grant: "+p.missingContexts[p.unguarded[i]])
		return true
	})
}
