package usecase

import (
	"cmp"
	"slices"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// ReplacedWithMasterKey reports whether one of the master keys requires the rotation of an active version, which may be
// nil. "current" is the generation that the version's tenant uses.
func ReplacedWithMasterKey(masters []*entity.MasterKey, current uint32, active *keys.Version, now int64) bool {
	if !followsMasterKey(active) || !active.Allows(keys.Protect, false) {
		return false
	}

	under := CreatedUnder(masters, active, now)
	replaces := func(m *entity.MasterKey) bool {
		return m.ActiveAt != 0 && m.RotateKeys && m.Generation > under && inScope(masters, m.Tenant, active, under)
	}
	return under != current && slices.ContainsFunc(masters, replaces)
}

// followsMasterKey includes a suspended version, which is rotated as soon as it is resumed.
func followsMasterKey(active *keys.Version) bool {
	if active == nil || active.Imported || active.HSMOnly() {
		return false
	}
	return active.State == keys.Suspended || active.Allows(keys.Protect, false)
}

// inScope reports whether a new master key of a tenant, or of the cluster for "", replaces the generation under which a
// version was created.
func inScope(masters []*entity.MasterKey, tenant string, v *keys.Version, under uint32) bool {
	if tenant != "" {
		return tenant == v.Tenant
	}
	return !slices.ContainsFunc(masters, func(m *entity.MasterKey) bool { return m.Generation == under && m.Tenant != "" })
}

// CreatedUnder returns the generation of the master key under which a key version was created. Re-encrypting the stored
// key under a newer master key does not change the result, because an attacker who had the earlier master key may
// already have decrypted the stored key.
func CreatedUnder(masters []*entity.MasterKey, v *keys.Version, now int64) uint32 {
	if v.Resealed {
		return v.Origin
	}
	if len(v.Sealed) == 0 {
		return v.MasterKey()
	}

	origin := cmp.Or(v.Origin, v.MasterKey())
	if !v.Stamps.Born.IsZero() { // created in cluster protocol version 5 or later, so no dates are needed
		return origin
	}

	// Origin holds a key's original master key generation, but is not set if the key was re-encrypted before cluster
	// protocol version 4. Therefore also look up which master key was active when the key was created.
	//
	// If a master key's activation time is in the future, treat it as already active when the key was created.
	// Otherwise every new key version would appear to predate that master key.
	byTime := uint32(1)
	own := false
	for _, m := range masters {
		activeThen := m.ActiveAt != 0 && (m.ActiveAt <= v.CreatedAt || m.ActiveAt > now)
		sharedApplies := m.Tenant == "" && !own
		applies := m.Tenant == v.Tenant || sharedApplies
		if activeThen && applies {
			byTime = m.Generation
			own = m.Tenant != ""
		}
	}
	return min(byTime, origin)
}

// StoppingVersions names the key versions that stop signing if a master key is rotated together with its keys. The
// tenant is an ID or a name, or empty for the cluster's master key.
func (b *Base) StoppingVersions(c *Call, tenant string) []string {
	return b.rotatingNames(c, tenant, func(records TenantView, v *keys.Version) bool {
		k := records.NamedKey(v.KeyName)
		return k != nil && k.Purpose == keys.PurposeSign && !v.CertifiedIn(records)
	})
}

// LookupRisks returns a risk for each key that serves lookups and that a rotation of a master key with its keys replaces.
// The tenant is as for StoppingVersions.
func (b *Base) LookupRisks(c *Call, tenant string) (risks loss.Risks) {
	view := b.Store.View()
	for _, active := range b.rotatingVersions(view, tenant) {
		v := LookupVersionOf(view.Tenant(active.Tenant), active.Context, active.KeyName)
		if !b.servesLookups(view, v) {
			continue
		}

		for _, name := range b.versionNames(c, view, tenant, []*keys.Version{v}) {
			risks = append(risks, b.movedLookups(view, v, name))
		}
	}
	return risks
}

// rotatingNames names the selected versions among rotatingVersions.
func (b *Base) rotatingNames(c *Call, tenant string, selected func(TenantView, *keys.Version) bool) []string {
	view := b.Store.View()
	list := slices.DeleteFunc(b.rotatingVersions(view, tenant), func(v *keys.Version) bool {
		return !selected(view.Tenant(v.Tenant), v)
	})
	return b.versionNames(c, view, tenant, list)
}

// rotatingVersions returns the active versions that a rotation of a master key with its keys replaces.
func (b *Base) rotatingVersions(view View, tenant string) (list []*keys.Version) {
	if found := FindTenant(view, tenant); tenant != "" && found != nil {
		tenant = found.ID
	}

	masters := view.MasterKeys()
	now := b.Now().UnixMilli()
	for _, t := range view.Tenants() {
		for v := range activeVersions(view.Tenant(t.ID)) {
			if followsMasterKey(v) && inScope(masters, tenant, v, CreatedUnder(masters, v, now)) {
				list = append(list, v)
			}
		}
	}
	return list
}
