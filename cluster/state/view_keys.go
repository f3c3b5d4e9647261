package state

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// asideSuffix follows the application ID in the creatorKey of a key that was set aside. Those have a separate quota.
const asideSuffix = "/aside"

// creatorKey is the index key of a transit key that an application created.
func creatorKey(c *entity.Context) []string {
	if c.Transit == nil {
		return notIndexed
	}
	if c.FormerName != "" && c.Transit.CreatedBy != "" {
		return []string{c.Transit.CreatedBy + asideSuffix, c.Tenant, c.Name}
	}
	return []string{c.Transit.CreatedBy, c.Tenant, c.Name}
}

// versionDestructionKey orders a tenant's key versions by the time of their scheduled destruction.
func versionDestructionKey(v *keys.Version) []string {
	if v.DestroyAt == 0 {
		return notIndexed
	}
	return []string{v.Tenant, signedKey(v.DestroyAt)}
}

func versionsDueBy(t *TenantView, at int64) (due []*keys.Version) {
	for v := range scanTenant[keys.Version](t.view.txn, tableVersions, indexDestruction, t.id) {
		if v.DestroyAt > at {
			break
		}
		due = append(due, v)
	}
	return due
}

func hsmOnlyKey(v *keys.Version) []string {
	if !v.HSMOnly() {
		return notIndexed
	}
	return []string{v.Storage(), v.Tenant}
}

// ResidentCount returns the number of the tenant's resident key versions.
func (t *TenantView) ResidentCount() int {
	return countKeys(t.view.txn, tableVersions, indexHSMOnly, "", "resident", t.id)
}

// AdoptedVersions returns the tenant's adopted key versions in order of context, key name and number.
func (t *TenantView) AdoptedVersions() []*keys.Version {
	list := all[keys.Version](t.view.txn, tableVersions, indexHSMOnly, "adopted", t.id)
	slices.SortStableFunc(list, func(a, b *keys.Version) int {
		return cmp.Or(cmp.Compare(a.Context, b.Context), cmp.Compare(a.KeyName, b.KeyName), cmp.Compare(a.Number, b.Number))
	})
	return list
}

// VersionsInContext iterates over the versions of a context's own key and of its named keys.
func (t *TenantView) VersionsInContext(name string) iter.Seq[*keys.Version] {
	return scan[keys.Version](t.view.txn, tableVersions, indexContext, entity.Span{}, t.id, name)
}

// namedKeyContextKey omits the named key of a transit key, which has the name of its context.
func namedKeyContextKey(o *keys.NamedKey) []string {
	if o.Name == o.Context {
		return notIndexed
	}
	return []string{o.Tenant, o.Context}
}

// NamedKeysInContext returns the named keys in a context, in order of name.
func (t *TenantView) NamedKeysInContext(name string) []*keys.NamedKey {
	list := all[keys.NamedKey](t.view.txn, tableNamedKeys, indexContext, t.id, name)
	if o := t.NamedKey(name); o != nil && o.Context == name {
		list = append(list, o)
		slices.SortFunc(list, func(a, b *keys.NamedKey) int { return cmp.Compare(a.Name, b.Name) })
	}
	return list
}

// KeyNamesInContext returns the first names of NamedKeysInContext and its length, without visiting the other keys.
func (t *TenantView) KeyNamesInContext(name string, limit int) (names []string, total int) {
	total = countKeys(t.view.txn, tableNamedKeys, indexContext, "", t.id, name)
	for o := range scanTenant[keys.NamedKey](t.view.txn, tableNamedKeys, indexContext, t.id, name) {
		names = append(names, o.Name)
		if len(names) >= limit {
			break
		}
	}

	if o := t.NamedKey(name); o != nil && o.Context == name {
		names = append(names, name)
		total++
		slices.Sort(names)
	}
	return names[:min(len(names), limit)], total
}

// ProtectedCounts returns the Protected count of each of the tenant's usage records, by key ID. It scans the records of
// all tenants, which is cheaper than calling Usage for each version of a large tenant.
func (t *TenantView) ProtectedCounts() map[string]uint64 {
	counts := map[string]uint64{}
	for _, u := range all[keys.Usage](t.view.txn, tableUsage, indexID) {
		if u.Tenant == t.id {
			counts[u.Key] = u.Protected
		}
	}
	return counts
}

// contextsWithLegacyUsage returns the tenant's contexts that have a usage record for an imported master key.
func contextsWithLegacyUsage(txn *memdb.Txn, tenant string, master uint32) (list []*entity.Context) {
	prefix := keys.LegacyUse(master, "")
	for u := range scan[keys.Usage](txn, tableUsage, indexID, entity.Span{Prefix: prefix}) {
		list = append(list, listOf(first[entity.Context](txn, tableContexts, indexID, tenant, u.Key[len(prefix):]))...)
	}
	return list
}

// maxSortedNamedKeys limits the named keys that NamedKeyCandidates sorts, because it does so for each page of a list.
const maxSortedNamedKeys = 1000

// NamedKeyCandidates is like NamedKeysIn, but may omit the named keys that an application's grants do not cover.
func (t *TenantView) NamedKeyCandidates(a *entity.Application, s entity.Span) iter.Seq[*keys.NamedKey] {
	var list []*keys.NamedKey
	count := func(index, start string) int { return countKeys(t.view.txn, tableNamedKeys, index, start, t.id) }

	for _, start := range grantedRanges(a, "") {
		if len(list)+count(indexContext, start)+count(indexID, start) > maxSortedNamedKeys {
			return t.NamedKeysIn(s)
		}

		if name, exact := strings.CutSuffix(start, "\x00"); exact {
			list = append(list, t.NamedKeysInContext(name)...)
			continue
		}

		for _, index := range []string{indexContext, indexID} { // see namedKeyContextKey
			byPrefix := scan[keys.NamedKey](t.view.txn, tableNamedKeys, index, entity.Span{Prefix: start}, t.id)
			list = slices.AppendSeq(list, byPrefix)
		}
	}

	outsideSpan := func(o *keys.NamedKey) bool { return o.Name <= s.After || !strings.HasPrefix(o.Name, s.Prefix) }
	list = slices.DeleteFunc(list, outsideSpan)
	slices.SortFunc(list, func(a, b *keys.NamedKey) int { return cmp.Compare(a.Name, b.Name) })
	return slices.Values(slices.Compact(list))
}

// grantedRanges returns, in order, the prefixes of the context names that start with "within" and that an application's
// grants cover. A whole name ends with a zero byte.
func grantedRanges(a *entity.Application, within string) (starts []string) {
	for _, g := range a.Grants {
		if strings.HasPrefix(g.Context, within) {
			starts = append(starts, g.Context+"\x00")
		}
	}
	for _, g := range a.SigningGrants {
		if strings.HasPrefix(g.Context, within) {
			starts = append(starts, g.Context+"\x00")
		}
	}
	for _, g := range a.PrefixGrants {
		if strings.HasPrefix(g.Prefix, within) || g.Covers(within) {
			starts = append(starts, max(g.Prefix, within))
		}
	}

	slices.Sort(starts)
	return starts
}

// HSMOnlyVersions returns the resident and adopted versions of all tenants, sorted by tenant name, key name and number.
func (v *View) HSMOnlyVersions() (list []keys.TenantVersion) {
	for _, k := range all[keys.Version](v.txn, tableVersions, indexHSMOnly) {
		name := k.Tenant
		if t := v.Tenant(k.Tenant).Record(); t != nil {
			name = t.Name
		}
		list = append(list, keys.TenantVersion{TenantName: name, Version: k})
	}

	slices.SortFunc(list, func(a, b keys.TenantVersion) int {
		return cmp.Or(cmp.Compare(a.TenantName, b.TenantName), cmp.Compare(a.Version.KeyName, b.Version.KeyName),
			cmp.Compare(a.Version.Number, b.Version.Number))
	})
	return list
}

// Certificate returns a stored certificate by ID, or nil.
func (t *TenantView) Certificate(id string) *keys.Certificate {
	return first[keys.Certificate](t.view.txn, tableCertificates, indexID, t.id, id)
}

// CertificatesIn iterates over a context's certificates in order of ID.
func (t *TenantView) CertificatesIn(context string, s entity.Span) iter.Seq[*keys.Certificate] {
	return scan[keys.Certificate](t.view.txn, tableCertificates, indexContext, s, t.id, context)
}

// CertificatesFor returns a context's certificates for one public key; see keys.Certificate.KeySum.
func (t *TenantView) CertificatesFor(context, keySum string) []*keys.Certificate {
	return all[keys.Certificate](t.view.txn, tableCertificates, indexPublicKey, t.id, context, keySum)
}

// CertifiedVersions returns the key versions of all tenants that keep signing after a rotation, or could if their
// destruction were canceled.
func (v *View) CertifiedVersions() []*keys.Version {
	candidates := all[keys.Version](v.txn, tableVersions, indexCertified+"_prefix")
	return slices.DeleteFunc(candidates, func(c *keys.Version) bool {
		return !c.CertifiedIn(v.Tenant(c.Tenant)) && !c.MayResumeSigning()
	})
}

// ImportDeleted reports whether an imported secret, or an imported transit key if store is empty, had a name and was
// deleted. Another may have the name now.
func (t *TenantView) ImportDeleted(store, name string) bool {
	return markedDeleted(t.view.txn, t.id, importMark(store, name))
}

// HSMProtectedVersions returns the wrapped, resident and adopted key versions of all tenants.
func (v *View) HSMProtectedVersions() []*keys.Version {
	return all[keys.Version](v.txn, tableVersions, indexLabel+"_prefix")
}

// KeyDeletions returns the HSM objects that at least one member has yet to delete, sorted by label.
func (v *View) KeyDeletions() []*keys.Deletion {
	return all[keys.Deletion](v.txn, tableKeyDeletions, indexID)
}

// LabelInUse reports whether a record names the HSM objects with the given label.
func (v *View) LabelInUse(label string) bool { return labelInUse(v.txn, label) }
