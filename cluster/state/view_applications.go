package state

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// applicationLookups has the indexes that this file reads, by table. declare adds them to those of the kind.
var applicationLookups = map[string]map[string]*memdb.IndexSchema{
	tableApplications: {
		indexGrant: {Indexer: grantIndexer{}},
		indexName: {Indexer: indexer[entity.Application]{parts: func(a *entity.Application) []string {
			return []string{a.Tenant, a.Name}
		}}},
		indexKMIP: {Indexer: indexer[entity.Application]{optional: true, parts: func(a *entity.Application) []string {
			return keyIf(a.KMIPCertificate != nil, a.Tenant)
		}}},
	},
	tableBindings: {indexSubject: {Indexer: indexer[entity.WorkloadBinding]{parts: subjectKey}}},
}

// The second part of a key in indexGrant.
const (
	grantedContext = "c"
	grantedPrefix  = "p"
	grantedStore   = "s"
)

// grantIndexer indexes an application by tenant and by each context, prefix and store in its grants.
type grantIndexer struct{}

// FromObject returns the index keys of an application.
func (grantIndexer) FromObject(record any) (bool, [][]byte, error) {
	a := record.(*entity.Application)
	var list [][]byte
	add := func(kind, name string) { list = append(list, []byte(a.Tenant+"\x00"+kind+"\x00"+name+"\x00")) }

	for _, g := range a.Grants {
		add(grantedContext, g.Context)
	}
	for _, g := range a.PrefixGrants {
		add(grantedPrefix, g.Prefix)
	}
	for _, g := range a.SecretGrants {
		add(grantedStore, g.Store)
	}
	for _, g := range a.SigningGrants {
		if _, added := a.Grant(g.Context); !added {
			add(grantedContext, g.Context)
		}
	}

	return len(list) > 0, list, nil
}

// FromArgs returns the index key made of a tenant, a kind of grant and a name.
func (grantIndexer) FromArgs(args ...any) ([]byte, error) {
	return indexer[entity.Application]{}.FromArgs(args...)
}

// ContextGrantees returns the applications with a grant of any kind that covers a context, in order of ID.
func (t *TenantView) ContextGrantees(name string) []*entity.Application {
	list := t.grantees(grantedContext, name)
	byPrefix := t.prefixGrantees(name)
	if len(byPrefix) == 0 {
		return list
	}

	list = append(list, byPrefix...)
	slices.SortFunc(list, func(a, b *entity.Application) int { return cmp.Compare(a.ID, b.ID) })
	return slices.Compact(list)
}

// ContextGranteeCount returns the length of ContextGrantees. It visits only the applications with a prefix grant.
func (t *TenantView) ContextGranteeCount(name string) int {
	n := countKeys(t.view.txn, tableApplications, indexGrant, "", t.id, grantedContext, name)
	for _, a := range t.prefixGrantees(name) {
		if !a.NamesContext(name) {
			n++
		}
	}
	return n
}

func (t *TenantView) prefixGrantees(name string) (list []*entity.Application) {
	for n := range len(name) + 1 {
		if (entity.PrefixGrant{Prefix: name[:n]}).Covers(name) {
			list = append(list, t.grantees(grantedPrefix, name[:n])...)
		}
	}

	slices.SortFunc(list, func(a, b *entity.Application) int { return cmp.Compare(a.ID, b.ID) })
	return slices.Compact(list)
}

// StoreGrantees returns the applications with a grant in a secret store, in order of ID.
func (t *TenantView) StoreGrantees(name string) []*entity.Application {
	return t.grantees(grantedStore, name)
}

func (t *TenantView) grantees(kind, name string) []*entity.Application {
	return all[entity.Application](t.view.txn, tableApplications, indexGrant, t.id, kind, name)
}

// ApplicationsNamed returns the tenant's applications with the given name, in order of ID.
func (t *TenantView) ApplicationsNamed(name string) []*entity.Application {
	if !validKey(name) { // it could match the primary key that follows the name in the index
		return nil
	}
	return all[entity.Application](t.view.txn, tableApplications, indexName, t.id, name)
}

// ApplicationsCreatedBy returns a user's applications in order of ID.
func (t *TenantView) ApplicationsCreatedBy(user string) []*entity.Application {
	list := all[entity.Application](t.view.txn, tableApplications, indexOwner, user, t.id)
	slices.SortFunc(list, func(a, b *entity.Application) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// ApplicationCount returns the number of the tenant's applications.
func (t *TenantView) ApplicationCount() int {
	return countKeys(t.view.txn, tableApplications, indexTenant, "", t.id)
}

// EnrolledClients iterates over the tenant's applications that have a stored KMIP certificate.
func (t *TenantView) EnrolledClients() iter.Seq[*entity.Application] {
	return scanTenant[entity.Application](t.view.txn, tableApplications, indexKMIP, t.id)
}

// anySubject ends the subject of a binding that matches a prefix.
const anySubject = "*"

func subjectKey(b *entity.WorkloadBinding) []string {
	if prefix, wildcard := strings.CutSuffix(b.Subject, anySubject); wildcard {
		return []string{b.Tenant, b.Issuer, anySubject, prefix}
	}
	return []string{b.Tenant, b.Issuer, b.Subject}
}

// BindingCandidates returns a superset of an issuer's workload bindings that match a subject, in order of ID.
func (t *TenantView) BindingCandidates(issuer, subject string) []*entity.WorkloadBinding {
	list := all[entity.WorkloadBinding](t.view.txn, tableBindings, indexSubject, t.id, issuer, subject)
	for n := range len(subject) + 1 {
		if countKeys(t.view.txn, tableBindings, indexSubject, subject[:n], t.id, issuer, anySubject) == 0 {
			break // no longer prefix is bound either
		}
		byPrefix := all[entity.WorkloadBinding](t.view.txn, tableBindings, indexSubject,
			t.id, issuer, anySubject, subject[:n])
		list = append(list, byPrefix...)
	}

	slices.SortFunc(list, func(a, b *entity.WorkloadBinding) int { return cmp.Compare(a.ID, b.ID) })
	return slices.Compact(list)
}

// OverlapCandidates returns a superset of the bindings that overlap b, in order of ID.
func (t *TenantView) OverlapCandidates(b *entity.WorkloadBinding) []*entity.WorkloadBinding {
	if strings.HasSuffix(b.Subject, anySubject) {
		return t.IssuerBindings(b.Issuer)
	}
	return t.BindingCandidates(b.Issuer, b.Subject)
}

// ApplicationDeleted reports whether a user's application is among the tenant's most recently deleted ones. It may have
// been created again since.
func (t *TenantView) ApplicationDeleted(user, name, environment string) bool {
	return markedDeleted(t.view.txn, t.id, deletedNameID(user, name, environment))
}

// OpaqueToken returns the opaque token with the given hash, in any tenant, or nil.
func (v *View) OpaqueToken(hash [32]byte) *entity.OpaqueToken { return tokenByHash(v.txn, hash) }

// OpaqueToken returns one of an application's opaque tokens by ID, or nil.
func (t *TenantView) OpaqueToken(application, id string) *entity.OpaqueToken {
	return first[entity.OpaqueToken](t.view.txn, tableTokens, indexOwner, t.id, application, id)
}

// OpaqueTokensIn iterates over an application's opaque tokens in order of ID.
func (t *TenantView) OpaqueTokensIn(application string, s entity.Span) iter.Seq[*entity.OpaqueToken] {
	return scan[entity.OpaqueToken](t.view.txn, tableTokens, indexOwner, s, t.id, application)
}

// OpaqueTokens iterates over the opaque tokens of all of the tenant's applications.
func (t *TenantView) OpaqueTokens() iter.Seq[*entity.OpaqueToken] {
	return scanTenant[entity.OpaqueToken](t.view.txn, tableTokens, indexOwner, t.id)
}

// FirstExpiringToken returns the tenant's opaque token with the earliest expiry, or nil.
func (t *TenantView) FirstExpiringToken() *entity.OpaqueToken {
	token := first[entity.OpaqueToken](t.view.txn, tableTokens, indexTokenExpiry+"_prefix", t.id)
	child := first[entity.OpaqueToken](t.view.txn, tableTokens, indexChildExpiry+"_prefix", t.id)

	if token == nil {
		return child
	}
	if child != nil && child.ExpiresAt < token.ExpiresAt {
		return child
	}
	return token
}
