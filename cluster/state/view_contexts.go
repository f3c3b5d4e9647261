package state

import (
	"iter"
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// A tenant can have very many contexts, whose records are then packed. These reads decode none that they do not need.

func scheduledContextKey(c *entity.Context) []string {
	if !c.RotatesOnSchedule() {
		return notIndexed
	}
	return []string{c.Tenant, c.Name}
}

func deletedContextKey(c *entity.Context) []string {
	if !c.TransitDeleted() {
		return notIndexed
	}
	return []string{c.Tenant, c.Name}
}

// ScheduledContexts iterates over the contexts for which RotatesOnSchedule is true, in order of name.
func (t *TenantView) ScheduledContexts() iter.Seq[*entity.Context] {
	return scanTenant[entity.Context](t.view.txn, tableContexts, indexScheduled, t.id)
}

// DeletedTransitKeys returns the names of the contexts for which TransitDeleted is true.
func (t *TenantView) DeletedTransitKeys() map[string]bool {
	names := map[string]bool{}
	for name := range t.contextNames(indexDeleted, "", "") {
		names[name] = true
	}
	return names
}

// ContextsWithCertificates returns the sorted names of the contexts that have stored certificates.
func (t *TenantView) ContextsWithCertificates() (names []string) {
	for c := range scanTenant[keys.Certificate](t.view.txn, tableCertificates, indexContext, t.id) {
		names = append(names, c.Context)
	}
	return slices.Compact(names)
}

// ContextsGrantedTo is like ContextsIn for the contexts that an application's grants and prefix grants cover.
func (t *TenantView) ContextsGrantedTo(a *entity.Application, s entity.Span) iter.Seq[*entity.Context] {
	return func(yield func(*entity.Context) bool) {
		for name := range t.ContextNamesGrantedTo(a, s) {
			if !yield(t.Context(name)) {
				return
			}
		}
	}
}

// ContextNamesGrantedTo is like ContextsGrantedTo, but reads only the names.
func (t *TenantView) ContextNamesGrantedTo(a *entity.Application, s entity.Span) iter.Seq[string] {
	return func(yield func(string) bool) {
		last := s.After // ranges may overlap
		for _, start := range grantedRanges(a, s.Prefix) {
			for name := range t.contextNames(indexID, start, last) {
				if entity.IsAsideName(name) {
					if _, covered := a.EffectiveGrant(name); !covered {
						continue
					}
				}

				if !yield(name) {
					return
				}
				last = name
			}
		}
	}
}

// contextNames iterates over the names that follow another one and have a prefix. A whole name ends with a zero byte.
// The keys of the index must consist of the tenant and the name.
func (t *TenantView) contextNames(index, prefix, after string) iter.Seq[string] {
	return func(yield func(string) bool) {
		from := max(strings.TrimSuffix(prefix, "\x00"), after)
		found := lowerBound(t.view.txn, tableContexts, index, t.id, from)

		tenant := t.id + "\x00"
		bound := tenant + prefix
		for key := found.NextKey(); strings.HasPrefix(key, bound); key = found.NextKey() {
			name := key[len(tenant) : len(key)-1]
			if name > after && !yield(name) {
				return
			}
		}
	}
}
