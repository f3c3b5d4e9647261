package state

import (
	"crypto/sha256"
	"iter"
	"slices"
	"sync/atomic"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// View is an immutable snapshot of the state at one log index. It is safe for concurrent use. Callers must not modify
// the returned records. Lookups return nil for a missing record.
type View struct {
	txn     *memdb.Txn   // read transaction; safe for concurrent use
	applied uint64       // last applied log index
	db      *memdb.MemDB // the snapshot that txn reads; nil for a view of a transaction
}

// NewView returns a view of the current contents of db. The second argument is the index of the last applied log entry.
func NewView(db *memdb.MemDB, applied uint64) *View {
	db = db.Snapshot()
	return &View{txn: db.Txn(false), applied: applied, db: db}
}

// fork returns a write transaction on a private copy of a view from NewView.
func (v *View) fork() *memdb.Txn { return v.db.Snapshot().Txn(true) }

// ViewInTxn returns a view of an uncommitted transaction. The second argument is the index of the last applied log
// entry.
func ViewInTxn(txn *memdb.Txn, applied uint64) *View {
	return &View{txn: txn.Snapshot(), applied: applied}
}

// CountVisits counts the records that this view and all later ones of its state visit; see memdb.
func (v *View) CountVisits(n *atomic.Int64) { v.txn.CountVisits(n) }

// Applied returns the index of the last log entry that the view contains.
func (v *View) Applied() uint64 { return v.applied }

// Cluster returns the cluster record, or nil before the cluster is created.
func (v *View) Cluster() *entity.Cluster {
	return first[entity.Cluster](v.txn, tableCluster, indexID, "")
}

// Application returns an application of any tenant.
func (v *View) Application(id string) *entity.Application {
	return first[entity.Application](v.txn, tableApplications, indexID, id)
}

// RefreshFamily returns a refresh token family of any tenant.
func (v *View) RefreshFamily(id string) *entity.RefreshFamily {
	return first[entity.RefreshFamily](v.txn, tableRefresh, indexID, id)
}

// Session returns the session whose token has this SHA-256.
func (v *View) Session(hash [32]byte) *entity.Session {
	return first[entity.Session](v.txn, tableSessions, indexID, string(hash[:]))
}

// LegacyMasters returns the number of imported master keys across all tenants. They are numbered from 1.
func (v *View) LegacyMasters() int {
	return len(all[keys.LegacyMaster](v.txn, tableMasters, indexID))
}

// DestroyedLegacyMasters returns the records of destroyed imported master keys, whose objects may still exist in an HSM.
func (v *View) DestroyedLegacyMasters() []*keys.LegacyMaster {
	masters := all[keys.LegacyMaster](v.txn, tableMasters, indexID)
	return slices.DeleteFunc(masters, func(m *keys.LegacyMaster) bool { return !m.Destroyed() })
}

// TenantNamed returns a tenant by its name.
func (v *View) TenantNamed(name string) *entity.Tenant {
	return first[entity.Tenant](v.txn, tableTenants, indexName, name)
}

// ApplicationByCertificate returns the application that authenticates with a client certificate, by the SHA-256 of its
// SubjectPublicKeyInfo.
func (v *View) ApplicationByCertificate(hash [32]byte) *entity.Application {
	return first[entity.Application](v.txn, tableApplications, indexCertificate, string(hash[:]))
}

// AccessRevoked reports whether the access token with this SHA-256 was revoked, individually or through its refresh
// token family. family may be empty.
func (v *View) AccessRevoked(token [32]byte, family string) bool {
	if first[entity.RevokedToken](v.txn, tableRevoked, indexID, string(token[:])) != nil {
		return true
	}

	f := v.RefreshFamily(family)
	return f != nil && f.Revoked
}

// Invitation returns the invitation whose code has this SHA-256.
func (v *View) Invitation(hash [32]byte) *entity.Invitation {
	return first[entity.Invitation](v.txn, tableInvitations, indexCode, string(hash[:]))
}

// Device returns the device login whose device code has this SHA-256.
func (v *View) Device(hash [32]byte) *entity.Device {
	return first[entity.Device](v.txn, tableDevices, indexID, string(hash[:]))
}

// DeviceByUserCode returns the device login with the given user code.
func (v *View) DeviceByUserCode(code string) *entity.Device {
	return first[entity.Device](v.txn, tableDevices, indexCode, code)
}

// User returns a user of any tenant.
func (v *View) User(id string) *entity.User {
	return first[entity.User](v.txn, tableUsers, indexID, id)
}

// Tenants returns every tenant in order of ID.
func (v *View) Tenants() []*entity.Tenant {
	return all[entity.Tenant](v.txn, tableTenants, indexID)
}

// TenantsIn iterates over the tenants in order of ID.
func (v *View) TenantsIn(s entity.Span) iter.Seq[*entity.Tenant] {
	return scan[entity.Tenant](v.txn, tableTenants, indexID, s)
}

// JoinInvitationsIn iterates over the join invitations in order of ID.
func (v *View) JoinInvitationsIn(s entity.Span) iter.Seq[*entity.JoinInvitation] {
	return scan[entity.JoinInvitation](v.txn, tableJoinCodes, indexID, s)
}

// JoinsIn iterates over the join requests in order of ID.
func (v *View) JoinsIn(s entity.Span) iter.Seq[*entity.Join] {
	return scan[entity.Join](v.txn, tableJoins, indexID, s)
}

// Tenant returns the view restricted to one tenant. It never returns nil; the view of an unknown tenant is empty.
func (v *View) Tenant(id string) *TenantView {
	if !validKey(id) {
		id = "" // an ID with a zero byte could match another tenant's index keys
	}
	return &TenantView{view: v, id: id}
}

// Members returns all members, including removed ones, in order of ID.
func (v *View) Members() []*entity.Member {
	return all[entity.Member](v.txn, tableMembers, indexID)
}

// Member returns a member by node ID.
func (v *View) Member(id string) *entity.Member {
	return first[entity.Member](v.txn, tableMembers, indexID, id)
}

// JoinInvitations returns the join invitations in order of ID.
func (v *View) JoinInvitations() []*entity.JoinInvitation {
	return all[entity.JoinInvitation](v.txn, tableJoinCodes, indexID)
}

// JoinInvitation returns the join invitation whose secret has this SHA-256.
func (v *View) JoinInvitation(hash [32]byte) *entity.JoinInvitation {
	return first[entity.JoinInvitation](v.txn, tableJoinCodes, indexCode, string(hash[:]))
}

// Joins returns the join requests in order of ID.
func (v *View) Joins() []*entity.Join {
	return all[entity.Join](v.txn, tableJoins, indexID)
}

// Join returns a join request by ID.
func (v *View) Join(id string) *entity.Join {
	return first[entity.Join](v.txn, tableJoins, indexID, id)
}

// ActiveMembers returns the members that have not been removed, in order of ID.
func (v *View) ActiveMembers() []*entity.Member { return activeMembers(v.txn) }

// StoredOutcome returns the outcome of the command.Once with this ID, or nil.
func (v *View) StoredOutcome(id [16]byte) *StoredOutcome {
	return first[StoredOutcome](v.txn, tableOutcomes, indexID, string(id[:]))
}

// BackupRuns returns the most recent backup and rehearsal runs in order of ID.
func (v *View) BackupRuns() []*entity.BackupRun {
	return all[entity.BackupRun](v.txn, tableBackupRuns, indexID)
}

// Records iterates over all records and their table names in snapshot order.
func (v *View) Records() iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		for _, t := range tables {
			for r := range allRecords(v.txn, t.name) {
				if !yield(t.name, r) {
					return
				}
			}
		}
	}
}

// Digest returns the SHA-256 of all records in their deterministic order and encoding, so equal states have equal
// digests. It scans the whole state. If imported keys cannot be read from disk, it returns zero and the node stops.
func (v *View) Digest() [32]byte {
	h := sha256.New()
	err := v.EncodeItems(func(encoded []byte) error {
		h.Write(encoded)
		return nil
	})
	if err != nil {
		return [32]byte{}
	}

	return [32]byte(h.Sum(nil))
}
