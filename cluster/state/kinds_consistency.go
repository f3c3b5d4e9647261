package state

import (
	"cmp"
	"fmt"
	"slices"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// maxProblems limits the problems listed in a Report. Report.Found still counts all of them.
const maxProblems = 100

// Report is the result of a restore rehearsal, which checks a backup without restoring it.
type Report struct {
	Cluster string
	Index   uint64
	Term    uint64
	Digest  [32]byte // computed from the records, for comparison with the backup manifest
	Records uint64
	Tables  []TableCount
	// Problems describes up to maxProblems inconsistent records, which a site restore would copy into the cluster.
	// Found is the total number of inconsistencies.
	Problems []string
	Found    int
}

// TableCount is the number of records in a table.
type TableCount struct {
	Name    string
	Records uint64
}

// Report checks every record of the backup for consistency with the others.
func (b *Backup) Report() Report {
	r := Report{Cluster: b.Cluster, Index: b.Index, Term: b.Term, Digest: b.Digest, Records: b.Records}
	c := &consistencyChecker{view: b.view, report: &r, names: b.names}

	for _, t := range tables {
		count := TableCount{Name: t.name}
		for record := range allRecords(b.view.txn, t.name) {
			count.Records++
			c.table = t
			c.record = record
			t.runCheck(c, record)
		}
		r.Tables = append(r.Tables, count)
	}

	c.record = nil
	if err := b.view.DiskKeyError(); err != nil {
		c.problem("%v", err)
	}

	switch cluster := b.view.Cluster(); {
	case cluster == nil:
		c.problem("the cluster record is missing")
	case cluster.ID != b.Cluster:
		c.problem("the cluster record has ID %s, but the backup is from cluster %s", cluster.ID, b.Cluster)
	}

	return r
}

// consistencyChecker validates records and their references. It reports only IDs and names, which are not secret.
type consistencyChecker struct {
	view   *View
	report *Report
	names  nameFilter
	table  table
	record any // the record being checked, if any
}

func (c *consistencyChecker) problem(format string, args ...any) {
	c.report.Found++
	if c.report.Found > maxProblems {
		return
	}

	text := fmt.Sprintf(format, args...)
	if c.record != nil {
		if tenant := c.table.tenantOf(c.record); c.names.hides(tenant) {
			text = fmt.Sprintf("a record of tenant %s in table %s is invalid or refers to a missing record",
				tenantName(tenant, c.view), c.table.name)
		}
	}

	c.report.Problems = append(c.report.Problems, text)
}

// requireTenant returns the view of a tenant and reports a problem if the tenant does not exist.
func (c *consistencyChecker) requireTenant(id, what string) *TenantView {
	t := c.view.Tenant(id)
	if t.Record() == nil {
		c.problem("%s belongs to tenant %q, which does not exist", what, id)
	}
	return t
}

func (c *consistencyChecker) checkSecret(s *entity.Secret) {
	store := secretStoreOf(c.view.txn, s.Tenant, s.Store)
	material := secretVersionOf(c.view.txn, s.SecretRef, 1)

	switch o := s.KMIP; {
	case store == nil:
		c.problem("secret %s belongs to a store that does not exist", s.Name())
	case store.KMIP != (o != nil):
		c.problem("secret %s belongs to a store of another kind", s.Name())
	case o == nil:
	case o.Check() != nil || !objectMatchesMaterial(o, material):
		c.problem("KMIP object %s is invalid or does not match its material", s.Name())
	case checkObjectNames(c.view.txn, s).Refused != 0:
		c.problem("KMIP object %s has the name of another object", s.Name())
	}
}

// objectMatchesMaterial reports whether a KMIP object's state agrees with its material, which is nil if there is none.
func objectMatchesMaterial(o *entity.KMIPObject, material *entity.SecretVersion) bool {
	if material == nil {
		return o.Erased
	}

	destructionScheduled := material.DestroyAt != 0
	return !o.Erased && o.Destroyed() == destructionScheduled
}

func (c *consistencyChecker) checkValid(err error) {
	if err != nil {
		c.problem("%v", err)
	}
}

func (c *consistencyChecker) checkUser(tenant, id, what string) {
	if c.view.Tenant(tenant).User(id) == nil {
		c.problem("%s belongs to user %s, who does not exist", what, id)
	}
}

func (c *consistencyChecker) checkContext(r *entity.Context) {
	t := c.requireTenant(r.Tenant, "context "+r.Name)
	c.checkVersions("context "+r.Name, r.ActiveKey, r.Versions, r.Reserved, t.ContextVersions(r.Name))
}

func (c *consistencyChecker) checkNamedKey(r *keys.NamedKey) {
	c.checkValid(r.Validate())

	t := c.requireTenant(r.Tenant, "key "+r.Name)
	if t.Context(r.Context) == nil {
		c.problem("key %s of tenant %s is in context %s, which does not exist", r.Name, r.Tenant, r.Context)
	}

	c.checkVersions("key "+r.Name, r.ActiveKey, r.Versions, r.Reserved, t.NamedKeyVersions(r.Name))
}

// checkVersions verifies that the active version of a context or named key exists, and that there is a version for
// every number up to count. The numbers start at 1, or at any imported version. After a recovery, which reserves
// numbers, there can be gaps, and two versions can share a number.
func (c *consistencyChecker) checkVersions(of, active string, count, reserved uint32, versions []*keys.Version) {
	var trimmed uint32 // versions that the source of an imported transit key no longer had
	if len(versions) > 0 {
		oldest := slices.MinFunc(versions, func(a, b *keys.Version) int { return cmp.Compare(a.Number, b.Number) })
		if oldest.Imported {
			trimmed = oldest.Number - 1
		}
	}

	seen := map[uint32]bool{}
	hasActive := false
	for _, v := range versions {
		hasActive = hasActive || v.ID == active
		if v.Number > count {
			c.problem("%s has version %d, but a version count of %d", of, v.Number, count)
		}
		seen[v.Number] = true
	}

	if !hasActive {
		c.problem("%s has the active key version %s, which does not exist", of, active)
	}

	countMatches := uint64(len(seen))+uint64(trimmed) == uint64(count)
	if reserved == 0 && !countMatches {
		c.problem("%s has a version count of %d, but %d versions", of, count, len(seen))
	}
}

func (c *consistencyChecker) checkVersion(v *keys.Version) {
	c.checkValid(v.Validate())

	t := c.requireTenant(v.Tenant, "key version "+v.ID)
	if t.Context(v.Context) == nil {
		c.problem("key version %s belongs to context %s, which does not exist", v.ID, v.Context)
	}
	if v.KeyName != "" && t.NamedKey(v.KeyName) == nil {
		c.problem("key version %s belongs to key %s, which does not exist", v.ID, v.KeyName)
	}
}

func (c *consistencyChecker) checkLegacyKey(k *keys.LegacyKey) {
	c.checkValid(k.AsImported().Validate())

	t := c.requireTenant(k.Tenant, "imported key version "+k.KeyID)
	if t.Context(k.Context) == nil {
		c.problem("imported key version %s belongs to context %s, which does not exist", k.KeyID, k.Context)
	}
	if first[keys.LegacyMaster](c.view.txn, tableMasters, indexID, numberKey(k.Master)) == nil {
		c.problem("imported key version %s is derived from master key %d, which does not exist", k.KeyID, k.Master)
	}
}
