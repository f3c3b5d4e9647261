package state

import (
	"cmp"
	"slices"

	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// merger combines the records of a backup with the safeguards of the current state, such as disabled accounts, revoked
// permissions and limits. Where the two differ, the stricter value wins, so that an operator cannot use a restore to
// undo a tenant administrator's restrictions.
//
// Scheduled destructions are handled differently. If the key or tenant still exists, its current schedule applies. If
// only the backup has it, the waiting period is extended so that users have time to cancel the destruction.
type merger struct {
	backup, current *View
	// sameLineage is set if the current state belongs to the backup's cluster or was restored from this backup. In that
	// case, a record that only the backup has was deleted after the backup.
	sameLineage bool
	// descends is set if the current state lists the backup run that created this backup. The cluster then once had all
	// of the backup's keys, so a key that is missing now was deleted. Otherwise, a missing key may be a lost write,
	// which the restore must bring back.
	descends bool
	// superseded is set if the current state was restored from a later backup than this one.
	superseded bool
	at         int64
	// tenantDeleted is set if a tenant in the backup has since been deleted.
	tenantDeleted bool
	// preserved describes the current restrictions and keys that the restore keeps, up to maxPreservedListed of them.
	// preservedCount is their total number.
	preserved      []string
	preservedCount int
	names          nameFilter
	// newMasterNumbers maps the old number of an imported master key to its new number. A current master key is
	// renumbered if the backup uses its number for a different key.
	newMasterNumbers map[uint32]uint32
}

// maxPreservedListed limits the entries in a restore report.
const maxPreservedListed = 100

func newMerger(s *Backup, current *View, at int64) *merger {
	now := current.Cluster()
	m := &merger{backup: s.view, current: current, sameLineage: now != nil && now.ID == s.Cluster, at: at, newMasterNumbers: map[uint32]uint32{}}
	m.names = s.names
	m.sameLineage = m.sameLineage || slices.ContainsFunc(current.BackupRuns(), func(r *directory.BackupRun) bool {
		return r.Restore && r.Succeeded() && r.Index == s.Index && r.Digest == s.Digest
	})
	m.descends = m.sameLineage && slices.ContainsFunc(current.BackupRuns(), func(r *directory.BackupRun) bool {
		return r.Succeeded() && !r.Restore && !r.Rehearse && r.Index == s.Index && r.Digest == s.Digest
	})
	m.superseded = slices.ContainsFunc(current.BackupRuns(), func(r *directory.BackupRun) bool {
		return r.Restore && r.Succeeded() && r.Index > s.Index
	})
	m.replayDeletions(s)
	m.renumberLegacyMasters()
	return m
}

// notePreserved reports a record of the given tenant. The tenant is empty if the text names nothing inside a tenant.
func (m *merger) notePreserved(tenant, format string, args ...any) {
	if m.preservedCount++; m.preservedCount <= maxPreservedListed {
		m.preserved = append(m.preserved, m.names.describe(tenant, tenantName(tenant, m.current, m.backup), format, args...))
	}
}

// deletedSinceBackup reports whether a record that is in the backup but missing from the current state was deleted
// deliberately. The arguments are the record's tenant and creation time. It returns false if the tenant no longer
// exists or if an earlier restore dropped the record.
func (m *merger) deletedSinceBackup(tenant string, created int64) bool {
	return m.sameLineage && m.current.Tenant(tenant).Record() != nil && !m.droppedByRestore(created)
}

// droppedByRestore reports whether an earlier restore would have dropped a record created at the given time. That is
// the case if the record was created after the backup was taken but before it was restored.
func (m *merger) droppedByRestore(created int64) bool {
	runs := m.current.BackupRuns()
	for _, restore := range runs {
		if !restore.Restore || !restore.Succeeded() || created > restore.At {
			continue
		}
		for _, made := range runs {
			if !made.Restore && !made.Rehearse && made.Backup == restore.Backup && created > made.At {
				return true
			}
		}
	}
	return false
}

// destroyedMaster returns the current record of an imported master key if it was destroyed since the backup, and nil
// otherwise.
func (m *merger) destroyedMaster(tenant string, number uint32) *keys.LegacyMaster {
	now := first[keys.LegacyMaster](m.current.txn, tableMasters, indexID, numberKey(number))
	if now == nil || now.Tenant != tenant || !now.Destroyed() {
		return nil
	}
	// A cluster that was rebuilt from a backup has a new cluster ID but the same imported master keys. Recognize that
	// case by comparing the key check values.
	then := first[keys.LegacyMaster](m.backup.txn, tableMasters, indexID, numberKey(number))
	if m.sameLineage || then != nil && slices.Equal(then.KCV, now.KCV) {
		return now
	}
	return nil
}

// merge returns the restored form of a backed-up record, or nil to drop it.
func (m *merger) merge(record any) any {
	switch r := record.(type) {
	case *directory.Tenant:
		return m.mergeTenant(r)
	case *directory.User:
		return m.mergeUser(r)
	case *directory.Application:
		return m.mergeApplication(r)
	case *directory.WorkloadIssuer:
		return m.mergeIssuer(r)
	case *directory.WorkloadBinding:
		return m.mergeBinding(r)
	case *directory.SecretStore:
		return m.mergeSecretStore(r)
	case *directory.Secret:
		return m.mergeSecret(r)
	case *directory.SecretVersion:
		return m.mergeSecretVersion(r)
	case *directory.Context:
		return m.mergeContext(r)
	case *keys.Object:
		return m.mergeNamedKey(r)
	case *keys.Version:
		return m.mergeVersion(r)
	case *directory.Policy:
		if now := m.current.Tenant(r.Tenant).Policy(r.Name); now != nil && now.Status == directory.Enabled && now.UpdatedAt != r.UpdatedAt {
			m.notePreserved(r.Tenant, "policy %s of tenant %s keeps its current definition", r.Name, r.Tenant)
			return now
		}
	case *keys.LegacyMaster:
		if now := m.destroyedMaster(r.Tenant, r.Number); now != nil {
			m.notePreserved("", "imported master key %d remains destroyed", r.Number)
			return now
		}
		return m.mergeLegacyMaster(r)
	case *keys.LegacyKey:
		if m.destroyedMaster(r.Tenant, r.Master) != nil {
			return nil
		}
		now := legacyKey(m.current.txn, r.Tenant, r.KeyID)
		if now != nil && len(now.Sealed) > 0 && sameLegacyKey(now, r) {
			next := *r
			next.Sealed = now.Sealed // may have been re-encrypted under a newer master key
			return &next
		}
	case *keys.Usage:
		if now := first[keys.Usage](m.current.txn, tableUsage, indexID, r.Key); now != nil && now.Tenant == r.Tenant && m.renumbered(now) == any(now) {
			return r.Max(now)
		}
	}
	return record
}

// stricterStatus returns Enabled only if both statuses are Enabled.
func stricterStatus(a, b directory.Status) directory.Status {
	if a == directory.Enabled {
		return b
	}
	return a
}

func (m *merger) mergeTenant(r *directory.Tenant) *directory.Tenant {
	next := *r
	now := m.current.Tenant(r.ID).Record()
	if now == nil {
		next.DeleteAt = m.postponedDeadline(r.DeleteAt)
		return &next
	}
	if next.Status = stricterStatus(r.Status, now.Status); next.Status != r.Status {
		m.notePreserved("", "tenant %s is disabled", r.Name)
	}
	next.DeleteAt, next.FirstUser = now.DeleteAt, cmp.Or(now.FirstUser, r.FirstUser)
	if r.Settings == nil && now.Settings == nil {
		return &next
	}
	settings := now.EffectiveSettings().Stricter(r.EffectiveSettings())
	if settings.Revision = r.EffectiveSettings().Revision; !settings.Equal(r.EffectiveSettings()) {
		m.notePreserved("", "tenant %s keeps its current limits, waiting periods and approval rules where they are stricter", r.Name)
	}
	settings.Revision = max(r.EffectiveSettings().Revision, now.EffectiveSettings().Revision) + 1 // invalidates updates based on either revision
	next.Settings = settings
	return &next
}

// mergeLegacyMaster keeps the current destruction schedule of an imported master key, as mergeVersion does for key
// versions.
func (m *merger) mergeLegacyMaster(r *keys.LegacyMaster) *keys.LegacyMaster {
	next := *r
	next.DestroyAt = m.postponedDeadline(r.DestroyAt)
	for _, now := range m.current.Tenant(r.Tenant).LegacyMasters() {
		if slices.Equal(now.KCV, r.KCV) {
			next.DestroyAt = now.DestroyAt
		}
	}
	return &next
}

// postponedDeadline moves a deletion deadline to at least one default waiting period after the restore, so that users
// have time to cancel it.
func (m *merger) postponedDeadline(at int64) int64 {
	if at == 0 {
		return 0
	}
	return max(at, m.at+directory.DefaultDestroyWait)
}

// mergeUser merges a user. It keeps the current password and passkeys, because those in the backup may have been
// replaced after a compromise.
func (m *merger) mergeUser(r *directory.User) *directory.User {
	next := *r
	now := m.current.Tenant(r.Tenant).User(r.ID)
	if now == nil {
		if m.deletedSinceBackup(r.Tenant, r.CreatedAt) && r.Status == directory.Enabled {
			next.Status = directory.Disabled
			m.notePreserved(r.Tenant, "user %s was deleted after the backup and is restored as disabled", r.Name)
		}
		return &next
	}
	if next.Status = stricterStatus(r.Status, now.Status); next.Status != r.Status {
		m.notePreserved(r.Tenant, "user %s is disabled", r.Name)
	}
	if roles := directory.WeakerRoles(r.Roles, now.Roles); !slices.Equal(roles, r.Roles) {
		if next.Roles = roles; len(roles) == 0 {
			next.Roles, next.Status = r.Roles, directory.Disabled
		}
		m.notePreserved(r.Tenant, "user %s does not regain roles revoked after the backup", r.Name)
	}
	next.Password, next.PasswordBy, next.Controls, next.Issuer, next.Subject = now.Password, now.PasswordBy, now.Controls, now.Issuer, now.Subject
	next.Passkeys = now.Passkeys
	next.Revision = max(r.Revision, now.Revision) + 1
	return &next
}

// essentialUsers returns the current users who must be kept so that, after the restore, every tenant has an owner and
// the appliance has an operator.
func (m *merger) essentialUsers() []*directory.User {
	left := map[string]bool{}
	silent := *m
	silent.preservedCount = maxPreservedListed
	for record := range allRecords(m.backup.txn, tableUsers) {
		if u := silent.mergeUser(record.(*directory.User)); u.Status == directory.Enabled && !u.Service {
			left[u.Tenant] = left[u.Tenant] || u.Has(directory.Owner)
			left[""] = left[""] || u.Has(directory.Operator)
		}
	}
	var list []*directory.User
	for record := range allRecords(m.current.txn, tableUsers) {
		u := record.(*directory.User)
		needed := u.Has(directory.Owner) && !left[u.Tenant] || u.Has(directory.Operator) && !left[""]
		if needed && !u.Service && u.Status == directory.Enabled && m.backup.Tenant(u.Tenant).Record() != nil {
			list = append(list, u)
		}
	}
	return list
}

// mergeApplication merges an application. It keeps the current key and certificate, because those in the backup may
// have been replaced after a compromise.
func (m *merger) mergeApplication(r *directory.Application) *directory.Application {
	next := *r
	next.NotBefore = max(r.NotBefore, m.at)
	now := m.current.Tenant(r.Tenant).Application(r.ID)
	if now == nil {
		next.SecretGrants = slices.DeleteFunc(slices.Clone(r.SecretGrants), func(g directory.SecretGrant) bool {
			return m.backupStoreOmitted(r.Tenant, g.Store)
		})
		dropped := m.applicationDroppedByRestore(r)
		if m.sameLineage && m.current.Tenant(r.Tenant).Record() != nil && !dropped && r.Status == directory.Enabled {
			next.Status, next.DisabledByAdmin = directory.Disabled, m.current.Cluster().Since3()
			m.notePreserved(r.Tenant, "application %s was deleted after the backup and is restored as disabled", r.ID)
		}
		if (m.sameLineage || m.superseded) && !dropped {
			next.ClientKeys = nil // deleting the application or its tenant revoked them
		}
		if len(r.Certificate) == 32 && m.current.ApplicationByCertificate([32]byte(r.Certificate)) != nil {
			next.Certificate, next.KMIPCertificate = nil, nil // now registered to another application
		}
		return &next
	}
	if now.KeyID != r.KeyID { // the key was replaced, so ignore the backup's NotBefore, which may be wrong
		next.NotBefore = m.at
	}
	next.NotBefore = max(next.NotBefore, now.NotBefore)
	if next.Status = stricterStatus(r.Status, now.Status); next.Status != r.Status {
		m.notePreserved(r.Tenant, "application %s is disabled", r.ID)
	}
	next.KeyID, next.PublicKey, next.SealedKey, next.Certificate = now.KeyID, now.PublicKey, now.SealedKey, now.Certificate
	next.KMIPCertificate, next.Proved = now.KMIPCertificate, now.Proved
	next.ClientKeys, next.ClientKeysAdded = mergeClientKeys(r, now)
	next.TokensIssued = max(r.TokensIssued, now.TokensIssued)
	for _, k := range r.ClientKeys {
		if next.ClientKey(k.ID) == nil {
			m.notePreserved(r.Tenant, "client key %s of application %s remains removed", k.ID, r.ID)
		}
	}
	next.Grants = r.Grants[:0:0]
	for _, g := range r.Grants {
		left, ok := now.Grant(g.Context)
		left.Encrypt, left.Decrypt = left.Encrypt && g.Encrypt, left.Decrypt && g.Decrypt
		left.Compromised = left.Compromised && g.Compromised
		left.Budget = g.Budget.Stricter(left.Budget)
		if ok && (left.Encrypt || left.Decrypt) {
			next.Grants = append(next.Grants, left)
		}
		if left.Encrypt != g.Encrypt || left.Decrypt != g.Decrypt || left.Compromised != g.Compromised {
			m.notePreserved(r.Tenant, "application %s does not regain permissions in context %s revoked after the backup", r.ID, g.Context)
		}
	}
	for _, g := range now.Grants {
		if m.backup.Tenant(r.Tenant).Context(g.Context) == nil { // the context is newer than the backup and is kept
			next.Grants = append(next.Grants, g)
		}
	}
	m.mergePatternGrants(&next, now)
	next.DisabledByAdmin, next.RevokedByAdmin = r.DisabledByAdmin || now.DisabledByAdmin, updatedAdminRevocations(now.RevokedByAdmin, r.RevokedByAdmin, next.Grants)
	return &next
}

func (m *merger) mergeContext(r *directory.Context) *directory.Context {
	now := m.current.Tenant(r.Tenant).Context(r.Name)
	if now == nil {
		return r
	}
	next := r.Stricter(now)
	if m.transitVersionsRetired(r.Tenant, r.Name, "") {
		next.ActiveKey, next.MinimumVersion, next.Algorithm, next.Format = now.ActiveKey, now.MinimumVersion, now.Algorithm, now.Format
	}
	minimum := m.noteMinimum(r.Tenant, "context", r.Name, next.MinimumVersion, now.MinimumVersion)
	same := *next
	if same.Revision = r.Revision; !slices.Equal(encodedRecord(&same), encodedRecord(r)) {
		m.notePreserved(r.Tenant, "context %s of tenant %s keeps its current status"+minimum+" and algorithm policy where they are stricter", r.Name, r.Tenant)
		next.Revision = max(r.Revision, now.Revision) + 1
	}
	next.Versions = max(r.Versions, now.Versions) // newer versions keep their numbers
	return next
}

// noteMinimum reports a minimum version that the restore lowers. Otherwise, it returns the text that adds the minimum
// version to a list of preserved settings.
func (m *merger) noteMinimum(tenant, kind, name string, restored, current uint32) string {
	if restored >= current {
		return ", minimum version"
	}
	m.notePreserved(tenant, kind+" %s of tenant %s gets minimum version %d, not its current %d, which is above every "+
		"version in the backup; rotate it and raise the minimum again", name, tenant, restored, current)
	return ""
}

// transitVersionsRetired reports whether a transit key's minimum version was raised above every version in the backup.
// The key then keeps its current minimum and active version. The object argument is empty for a context's own key.
func (m *merger) transitVersionsRetired(tenant, context, object string) bool {
	backup, current := m.backup.Tenant(tenant), m.current.Tenant(tenant)
	then, now := backup.Context(context), current.Context(context)
	if then == nil || now == nil || then.Transit == nil || now.Transit == nil {
		return false
	}
	if object == "" {
		return now.MinimumVersion > then.Versions && current.Version(then.ActiveKey) != nil
	}
	a, b := backup.Object(object), current.Object(object)
	return a != nil && b != nil && b.MinimumVersion > a.Versions && current.Version(a.ActiveKey) != nil
}

func (m *merger) mergeNamedKey(r *keys.Object) *keys.Object {
	now := m.current.Tenant(r.Tenant).Object(r.Name)
	if now == nil {
		return r
	}
	next := *r
	next.Disabled = r.Disabled || now.Disabled
	next.MinimumVersion = max(r.MinimumVersion, min(now.MinimumVersion, r.Versions))
	if m.transitVersionsRetired(r.Tenant, r.Context, r.Name) {
		next.ActiveKey, next.MinimumVersion = now.ActiveKey, now.MinimumVersion
	}
	next.RotationDays = directory.StricterBound(r.RotationDays, now.RotationDays)
	minimum := m.noteMinimum(r.Tenant, "key", r.Name, next.MinimumVersion, now.MinimumVersion)
	if next != *r {
		m.notePreserved(r.Tenant, "key %s of tenant %s keeps its current status"+minimum+" and rotation settings where they are stricter", r.Name, r.Tenant)
	}
	next.Versions = max(r.Versions, now.Versions)
	return &next
}

// mergeVersion merges a key version. A version that is currently destroyed, suspended or compromised keeps that state.
// A version that was only deactivated by a rotation becomes active again if it is active in the backup.
func (m *merger) mergeVersion(r *keys.Version) *keys.Version {
	next := *r
	now := first[keys.Version](m.current.txn, tableVersions, indexID, r.ID)
	switch {
	case r.State == keys.Destroyed:
		return r
	case now == nil && isRetired(m.current.txn, r):
		m.notePreserved(r.Tenant, "key version %s is destroyed because its master key was retired", r.ID)
		return r.Destroy(m.at)
	case now == nil:
		next.DestroyAt = m.postponedDeadline(r.DestroyAt)
	case now.State == keys.Destroyed:
		m.notePreserved(r.Tenant, "key version %s is destroyed", r.ID)
		return now
	default:
		if next.DestroyAt = now.DestroyAt; now.DestroyAt != r.DestroyAt {
			next.Reason = now.Reason
		}
		weak := r.State == keys.Active || r.State == keys.Deactivated
		// The version is scheduled for destruction, but its state in the backup (for example, "active") may not permit
		// destruction. In that case, keep its current state.
		pending := now.DestroyAt != 0 && !r.State.MayBecome(keys.Destroyed)
		compromised := r.State != keys.Compromised && now.State == keys.Compromised
		retired := r.State == keys.Active && m.transitVersionsRetired(r.Tenant, r.Context, r.Object)
		if weak && now.State == keys.Suspended || compromised || pending || retired {
			next.State, next.DeactivatedAt, next.Reason = now.State, now.DeactivatedAt, now.Reason
			m.notePreserved(r.Tenant, "key version %s is %s", r.ID, now.State)
		}
		next.Leased = max(r.Leased, now.Leased)
		next.Sealed, next.Origin = now.Sealed, now.Origin // may have been re-encrypted under a newer master key
	}
	c := m.backup.Tenant(r.Tenant).Context(r.Context)
	if r.Object == "" && (r.Leased > 0 || c != nil && c.CountsMessages()) {
		next.Leased = max(next.Leased, keys.GCMRandomNonceLimit-budgetAfterRestore)
	}
	return &next
}
