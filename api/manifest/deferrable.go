package manifest

import (
	"slices"

	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/record/entity"
)

// Values of Manifest.Deferrable. Each names something that a new cluster may be unable to put into effect.
const (
	deferApprovals    = "approvals"
	deferDerivation   = "derivation"
	deferIssuers      = "issuers"
	deferPasskeys     = "passkey_roles"
	deferResidentKeys = "resident_key_limit"
)

func (f *File) checkDeferrable() {
	for i, name := range f.Deferrable {
		f.checkOneOf(item("deferrable", i), name, deferApprovals, deferDerivation, deferIssuers, deferPasskeys, deferResidentKeys)
	}
}

// mayDefer reports whether the document that declares path lists name as deferrable. Other documents do not count, so
// that an export cannot waive the requirements of a file that is applied with it.
func (f *File) mayDefer(name, path string) bool {
	for i, listed := range f.Deferrable {
		if listed == name && f.locate(item("deferrable", i)).document == f.locate(path).document {
			return true
		}
	}
	return false
}

// neededDeferrals returns the shortest Deferrable with which m applies to a new cluster.
func (m *Manifest) neededDeferrals() (names []string) {
	for name, needed := range map[string]bool{
		deferApprovals:    len(m.Settings.Approvals) > 0,
		deferDerivation:   slices.ContainsFunc(m.Contexts, conflictsWithBuiltIn),
		deferIssuers:      slices.ContainsFunc(m.Issuers, func(i Issuer) bool { return i.JWKS == nil }),
		deferPasskeys:     len(m.Settings.PasskeyRoles) > 0,
		deferResidentKeys: m.Settings.ResidentKeyLimit > entity.DefaultResidentKeyLimit,
	} {
		if needed {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// conflictsWithBuiltIn reports whether setup creates a context with the name of c but another derivation.
func conflictsWithBuiltIn(c Context) bool {
	return c.Derivation == entity.Deterministic.String() &&
		slices.ContainsFunc(classify.Defaults(), func(d classify.Default) bool { return d.Name == c.Name })
}

// postponeDerivation keeps the derivation of a built-in context if the file allows that. The context's other fields and
// its policies still apply.
func (p *planner) postponeDerivation(path string, want *Context, stored string) {
	if stored == want.Derivation || !conflictsWithBuiltIn(*want) || !p.mayDefer(deferDerivation, path) {
		return
	}
	p.addManual(Change{
		Action: "update", Kind: "context", Name: want.Name, phase: phaseUpdate,
		Fields: []FieldChange{{Field: "derivation", From: stored, To: want.Derivation}},
	}, "the derivation is fixed at creation; if the built-in context has encrypted nothing, destroy its key and delete it")
	want.Derivation = stored
}
