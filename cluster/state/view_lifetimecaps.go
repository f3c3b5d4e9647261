package state

import (
	"slices"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// warnAtVersions is the number of versions from which a key is reported.
const warnAtVersions = maxVersions * entity.QuotaWarningPercent / 100

// countedVersions returns how many of a key's versions count toward maxVersions.
func countedVersions(newest, reserved uint32) int { return int(newest) - int(reserved) }

func contextNearCapKey(c *entity.Context) []string {
	near := countedVersions(c.Versions, c.Reserved) >= warnAtVersions
	return keyIf(near && c.Status == entity.Enabled, c.Tenant)
}

func namedKeyNearCapKey(k *keys.NamedKey) []string {
	near := countedVersions(k.Versions, k.Reserved) >= warnAtVersions
	return keyIf(near && !k.Disabled, k.Tenant)
}

func versionNearCapKey(v *keys.Version) []string {
	mayServeLookups := v.State == keys.Deactivated && v.TransitFormat
	mayEncrypt := v.State == keys.Active || mayServeLookups
	return keyIf(mayEncrypt && v.Leased >= keys.WarnAt, v.Tenant)
}

// VersionsNearMessageLimit returns the active and the kept convergent versions of all tenants that have reached keys.WarnAt.
func (v *View) VersionsNearMessageLimit() []*keys.Version {
	near := all[keys.Version](v.txn, tableVersions, indexNearCap+"_prefix")
	return slices.DeleteFunc(near, func(version *keys.Version) bool {
		return version.State != keys.Active && !keptConvergent(v.txn, version)
	})
}

// LifetimeCaps returns the usage of entity.CapMasterKeys, and of each other lifetime cap that is nearly full. Every
// status request calls it, so it must not scan the tenants or their software keys.
func (v *View) LifetimeCaps() []entity.QuotaUsage {
	kept, numbers := v.masterKeyUsage()

	list := []entity.QuotaUsage{kept}
	for _, u := range []entity.QuotaUsage{numbers, v.versionsPerKeyUsage(), v.residentKeyUsage(), v.auditLogUsage()} {
		if u.NearlyFull() {
			list = append(list, u)
		}
	}
	return list
}

func unusedCap(name string, limit int) entity.QuotaUsage {
	return entity.QuotaUsage{Quota: entity.Quota{Resource: name, Default: limit}, Limit: limit}
}

func (v *View) masterKeyUsage() (kept, numbers entity.QuotaUsage) {
	kept = unusedCap(entity.CapMasterKeys, maxMasterKeys)
	numbers = unusedCap(entity.CapMasterKeyNumbers, maxGenerations)

	kept.Used = 1 // the first generation has no record
	for _, m := range all[entity.MasterKey](v.txn, tableMasterKeys, indexID) {
		numbers.Used = int(m.Generation)
		if m.Live() {
			kept.Used++
		}
	}
	return kept, numbers
}

func (v *View) versionsPerKeyUsage() entity.QuotaUsage {
	u := unusedCap(entity.CapVersionsPerKey, maxVersions)
	keepHighest := func(tenant, activeVersion string, used int) {
		if t := v.Tenant(tenant).Record(); t != nil && used > u.Used {
			u.Used = used
			u.Tenant = t.Name
			u.Subject = activeVersion
		}
	}

	for _, c := range all[entity.Context](v.txn, tableContexts, indexNearCap+"_prefix") {
		keepHighest(c.Tenant, c.ActiveKey, countedVersions(c.Versions, c.Reserved))
	}
	for _, k := range all[keys.NamedKey](v.txn, tableNamedKeys, indexNearCap+"_prefix") {
		keepHighest(k.Tenant, k.ActiveKey, countedVersions(k.Versions, k.Reserved))
	}
	return u
}

// residentKeyUsage returns the usage of the tenant that has filled the largest share of its own limit.
func (v *View) residentKeyUsage() entity.QuotaUsage {
	u := unusedCap(entity.CapResidentKeys, entity.DefaultResidentKeyLimit)
	versions := all[keys.Version](v.txn, tableVersions, indexHSMOnly, "resident") // grouped by tenant
	for len(versions) > 0 {
		tenant := v.Tenant(versions[0].Tenant)
		used := tenant.ResidentCount()
		versions = versions[used:]

		t := tenant.Record()
		if t == nil {
			continue
		}

		limit := int(t.EffectiveSettings().MaxResidentKeys())
		if used*u.Limit > u.Used*limit {
			u.Used = used
			u.Limit = limit
			u.Tenant = t.Name
		}
	}
	return u
}

func (v *View) auditLogUsage() entity.QuotaUsage {
	u := unusedCap(entity.CapAuditLogs, maxAuditLogs)
	logs := map[string]int{}
	for _, l := range all[entity.AuditLog](v.txn, tableAuditLogs, indexID) {
		logs[l.Node]++
		if logs[l.Node] > u.Used && isActiveMember(v.txn, l.Node) {
			u.Used = logs[l.Node]
			u.Subject = l.Node
		}
	}
	return u
}
