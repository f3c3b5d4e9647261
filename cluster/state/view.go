package state

import (
	"crypto/sha256"
	"iter"
	"slices"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// View is the state after one entry of the log. It never changes, goroutines may share it, and the records that it
// returns must not be changed. A missing record is nil.
type View struct {
	txn     *memdb.Txn // a read transaction, which memdb lets any number of goroutines read
	applied uint64     // index of the last entry that this state contains
}

// NewView returns what db holds now: the state after the entry with the index applied.
func NewView(db *memdb.MemDB, applied uint64) *View {
	return &View{txn: db.Txn(false), applied: applied}
}

// ViewInTxn returns the state in the middle of a transaction, after the entry at an index.
func ViewInTxn(txn *memdb.Txn, applied uint64) *View {
	return &View{txn: txn.Snapshot(), applied: applied}
}

// Applied returns the index of the last log entry that the view contains.
func (v *View) Applied() uint64 { return v.applied }

// Cluster returns the record about the cluster, nil before there is one.
func (v *View) Cluster() *directory.Cluster {
	return first[directory.Cluster](v.txn, tableCluster, indexID, "")
}

// Application returns an application of any tenant.
func (v *View) Application(id string) *directory.Application {
	return first[directory.Application](v.txn, tableApplications, indexID, id)
}

// RefreshFamily returns a family of refresh tokens of any tenant.
func (v *View) RefreshFamily(id string) *directory.RefreshFamily {
	return first[directory.RefreshFamily](v.txn, tableRefresh, indexID, id)
}

// Session returns the session whose token has this SHA-256.
func (v *View) Session(hash [32]byte) *directory.Session {
	return first[directory.Session](v.txn, tableSessions, indexID, string(hash[:]))
}

// LegacyMasters returns how many master keys of imported deployments there are, of all tenants. They are numbered from 1.
func (v *View) LegacyMasters() int {
	return len(all[keys.LegacyMaster](v.txn, tableMasters, indexID))
}

// DestroyedLegacyMasters returns the records of those that were destroyed, of which a token may still hold the object.
func (v *View) DestroyedLegacyMasters() []*keys.LegacyMaster {
	return slices.DeleteFunc(all[keys.LegacyMaster](v.txn, tableMasters, indexID), func(m *keys.LegacyMaster) bool { return !m.Destroyed() })
}

// TenantNamed returns a tenant by its name.
func (v *View) TenantNamed(name string) *directory.Tenant {
	return first[directory.Tenant](v.txn, tableTenants, indexName, name)
}

// ApplicationByCertificate returns the application that authenticates with a client certificate, by the SHA-256 of its
// SubjectPublicKeyInfo.
func (v *View) ApplicationByCertificate(hash [32]byte) *directory.Application {
	return first[directory.Application](v.txn, tableApplications, indexCertificate, string(hash[:]))
}

// AccessRevoked reports whether the access token with this SHA-256 was ended, alone or with the family of refresh tokens that it came
// from; an empty family is none.
func (v *View) AccessRevoked(token [32]byte, family string) bool {
	if first[directory.RevokedToken](v.txn, tableRevoked, indexID, string(token[:])) != nil {
		return true
	}
	f := v.RefreshFamily(family)
	return f != nil && f.Revoked
}

// Invitation returns the invitation whose code has this SHA-256.
func (v *View) Invitation(hash [32]byte) *directory.Invitation {
	return first[directory.Invitation](v.txn, tableInvitations, indexCode, string(hash[:]))
}

// Device returns the sign-in whose device code has this SHA-256.
func (v *View) Device(hash [32]byte) *directory.Device {
	return first[directory.Device](v.txn, tableDevices, indexID, string(hash[:]))
}

// DeviceByUserCode returns the sign-in that waits under a user code.
func (v *View) DeviceByUserCode(code string) *directory.Device {
	return first[directory.Device](v.txn, tableDevices, indexCode, code)
}

// User returns a user of any tenant.
func (v *View) User(id string) *directory.User {
	return first[directory.User](v.txn, tableUsers, indexID, id)
}

// Tenants returns every tenant in order of id.
func (v *View) Tenants() []*directory.Tenant {
	return all[directory.Tenant](v.txn, tableTenants, indexID)
}

// TenantsIn iterates over the tenants in order of id.
func (v *View) TenantsIn(s directory.Span) iter.Seq[*directory.Tenant] {
	return scan[directory.Tenant](v.txn, tableTenants, indexID, s)
}

// JoinInvitationsIn iterates over the invitations to join in order of id.
func (v *View) JoinInvitationsIn(s directory.Span) iter.Seq[*directory.JoinInvitation] {
	return scan[directory.JoinInvitation](v.txn, tableJoinCodes, indexID, s)
}

// JoinsIn iterates over the requests to join in order of id.
func (v *View) JoinsIn(s directory.Span) iter.Seq[*directory.Join] {
	return scan[directory.Join](v.txn, tableJoins, indexID, s)
}

// Tenant returns the part of the view that belongs to one tenant. It is never nil: that of an unknown tenant finds
// nothing.
func (v *View) Tenant(id string) *TenantView {
	if !validKey(id) {
		id = "" // no tenant's: an id with the byte that ends a key part would be the beginning of another's keys
	}
	return &TenantView{view: v, id: id}
}

// Members returns the nodes of the cluster, removed ones too, in order of id.
func (v *View) Members() []*directory.Member {
	return all[directory.Member](v.txn, tableMembers, indexID)
}

// Member returns a node of the cluster by its id.
func (v *View) Member(id string) *directory.Member {
	return first[directory.Member](v.txn, tableMembers, indexID, id)
}

// JoinInvitations returns the invitations to join, in order of id.
func (v *View) JoinInvitations() []*directory.JoinInvitation {
	return all[directory.JoinInvitation](v.txn, tableJoinCodes, indexID)
}

// JoinInvitation returns the invitation whose code's secret has this SHA-256.
func (v *View) JoinInvitation(hash [32]byte) *directory.JoinInvitation {
	return first[directory.JoinInvitation](v.txn, tableJoinCodes, indexCode, string(hash[:]))
}

// Joins returns the requests to join, in order of id.
func (v *View) Joins() []*directory.Join {
	return all[directory.Join](v.txn, tableJoins, indexID)
}

// Join returns a request to join.
func (v *View) Join(id string) *directory.Join {
	return first[directory.Join](v.txn, tableJoins, indexID, id)
}

// ActiveMembers returns the members that were not removed, in order of id.
func (v *View) ActiveMembers() []*directory.Member { return activeMembers(v.txn) }

// StoredOutcome returns the outcome of the command.Once with this ID, or nil.
func (v *View) StoredOutcome(id [16]byte) *StoredOutcome {
	return first[StoredOutcome](v.txn, tableOutcomes, indexID, string(id[:]))
}

// BackupRuns returns the newest backups and rehearsals, in order of id.
func (v *View) BackupRuns() []*directory.BackupRun {
	return all[directory.BackupRun](v.txn, tableBackupRuns, indexID)
}

// Records iterates over all records, each with the name of its table, in the order of a snapshot.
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

// Digest returns the SHA-256 over all records, in deterministic order and encoding: two nodes with equal state at one
// index have equal digests. It walks the whole state. That of a state with keys on a dead disk is zero: its node stops.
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
