package inventory

import (
	"iter"
	"slices"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// suspects returns the tenant without the named keys and applications whose algorithms the policy does not restrict.
// Describing a key costs far more than ruling it out.
func (c *Checker) suspects() Tenant {
	view := &suspectView{TenantView: c.TenantView, keyNames: map[string]bool{}, applications: c.restricts(algs.Ed25519)}
	restricted := map[algs.Name]bool{}
	for _, v := range c.Versions() {
		if _, known := restricted[v.Algorithm]; !known {
			restricted[v.Algorithm] = c.restricts(v.Algorithm)
		}
		if restricted[v.Algorithm] || c.derivesKeyPairs(&Key{Kind: KindKey, Name: v.KeyName, Context: v.Context}) {
			view.keyNames[v.KeyName] = true
		}
	}
	t := c.Tenant
	t.TenantView = view
	return t
}

// restricts reports whether an algorithm is unknown, or the policy denies a use of it on the host or in an HSM.
func (c *Checker) restricts(name algs.Name) bool {
	row, known := algs.Lookup(name)
	return !known || slices.ContainsFunc([]algs.Row{row, row.InHSM()}, func(r algs.Row) bool {
		return !c.Policy.Allows(r, algs.Protect) || !c.Policy.Allows(r, algs.Process)
	})
}

type suspectView struct {
	usecase.TenantView
	keyNames     map[string]bool
	applications bool
}

func (v *suspectView) NamedKeysIn(s entity.Span) iter.Seq[*keys.NamedKey] {
	return func(yield func(*keys.NamedKey) bool) {
		for k := range v.TenantView.NamedKeysIn(s) {
			if v.keyNames[k.Name] && !yield(k) {
				return
			}
		}
	}
}

func (v *suspectView) ApplicationsIn(s entity.Span) iter.Seq[*entity.Application] {
	if v.applications {
		return v.TenantView.ApplicationsIn(s)
	}
	return func(func(*entity.Application) bool) {}
}
