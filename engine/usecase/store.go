package usecase

import (
	"context"
	"iter"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// View is replicated state at one moment. Records are immutable; a missing one is nil.
type View interface {
	// Application, RefreshFamily and Session look up what a credential names, before its tenant is known.
	Application(id string) *directory.Application
	RefreshFamily(id string) *directory.RefreshFamily
	Session(hash [32]byte) *directory.Session
	// AccessRevoked reports whether an access token was ended, alone or with the family of refresh tokens that it came from.
	AccessRevoked(token [32]byte, family string) bool
	// ApplicationByCertificate, Invitation, Device and DeviceByUserCode likewise; all hashes are SHA-256.
	ApplicationByCertificate(hash [32]byte) *directory.Application
	Invitation(hash [32]byte) *directory.Invitation
	Device(hash [32]byte) *directory.Device
	DeviceByUserCode(code string) *directory.Device
	User(id string) *directory.User // of any tenant
	// Tenants returns all tenants in order of id.
	Tenants() []*directory.Tenant
	TenantsIn(s directory.Span) iter.Seq[*directory.Tenant]
	TenantNamed(name string) *directory.Tenant
	// LegacyMasters counts the imported master keys of all tenants; they are numbered from 1.
	LegacyMasters() int
	DestroyedLegacyMasters() []*keys.LegacyMaster
	// Tenant returns the tenant's own view: everything else is reached through it only.
	Tenant(id string) TenantView

	// Cluster returns the record about the cluster, Members its nodes, removed ones too, in order of id.
	Cluster() *directory.Cluster
	Members() []*directory.Member
	Member(id string) *directory.Member
	JoinInvitations() []*directory.JoinInvitation // in order of id
	JoinInvitation(hash [32]byte) *directory.JoinInvitation
	Join(id string) *directory.Join
	Joins() []*directory.Join // in order of id
	JoinInvitationsIn(s directory.Span) iter.Seq[*directory.JoinInvitation]
	JoinsIn(s directory.Span) iter.Seq[*directory.Join]
	// AuditLogs returns what is known of the audit logs of all nodes, removed ones too.
	AuditLogs() []*directory.AuditLog
	// BackupRuns are the newest ones, the oldest of them first.
	BackupRuns() []*directory.BackupRun
	AuditHolds() []*directory.AuditHold // of all tenants, in order of id
	// Custodians is the recovery key for which the keys of the cluster are wrapped.
	Custodians() *directory.Custodians
	// MasterKeys are the generations of the master key from the second on, in order. Generation is the one under which new keys of a tenant
	// are made; an empty tenant is the cluster. Protects reports whether new keys are made under one, whosever they are.
	MasterKeys() []*directory.MasterKey
	Generation(tenant string) uint32
	Protects(m *directory.MasterKey) bool
	// MasterNeeds counts what needs each generation at a time, in Unix milliseconds. It reads every key.
	MasterNeeds(at int64) map[uint32]map[keys.Need]int
	// KeyInventory lists the key material in use. It reads every key version.
	KeyInventory() keys.Inventory
	// DiskKeyError returns why records that lie on the disk could not be read, nil when all could.
	DiskKeyError() error
}

// ErrNoTenant is about a tenant that FindTenant does not find.
var ErrNoTenant = fault.New(fault.NotFound, "engine.tenant", "there is no such tenant")

// FindTenant returns a tenant by id or name, which have different forms, or nil.
func FindTenant(view View, ref string) *directory.Tenant {
	if t := view.Tenant(ref).Record(); t != nil {
		return t
	}
	return view.TenantNamed(ref)
}

// TenantView is one tenant's part of a View: it finds nothing that belongs to another.
type TenantView interface {
	Record() *directory.Tenant
	Context(name string) *directory.Context
	// Contexts returns the tenant's contexts in order of name.
	Contexts() []*directory.Context
	Version(keyID string) *keys.Version
	Object(name string) *keys.Object
	// Objects returns the tenant's key objects in order of name, ObjectVersions the versions of one, newest first.
	Objects() []*keys.Object
	ObjectVersions(name string) []*keys.Version
	Import(id string) *keys.Import
	// LegacyKeyUniformTime is LegacyKey for callers to whom its time must not tell whether there is such a key.
	LegacyKey(keyID string) *keys.LegacyKey
	LegacyKeyUniformTime(keyID string) *keys.LegacyKey
	// LegacyKeys iterates over the keys of imported deployments, which can be millions; LegacyCounts tells how many there are of each kind.
	LegacyKeys() iter.Seq[*keys.LegacyKey]
	LegacyCounts() []*keys.LegacyCount
	LegacyMaster(number uint32) *keys.LegacyMaster
	LegacyMasters() []*keys.LegacyMaster
	User(id string) *directory.User
	UserNamed(name string) *directory.User
	UserIdentified(issuer, subject string) *directory.User
	Users() []*directory.User // in order of name
	// Sessions lists the sessions of a user, RefreshFamilies those of an application; both in no order.
	Sessions(user string) []*directory.Session
	RefreshFamilies(application string) []*directory.RefreshFamily
	Invitations() []*directory.Invitation
	Application(id string) *directory.Application
	// ApplicationOf finds what a user made under a name in an environment.
	ApplicationOf(user, name, environment string) *directory.Application
	Applications() []*directory.Application // in order of id
	// ContextVersions lists the versions of a context's own key, newest first; Versions all of the tenant, in no order.
	ContextVersions(context string) []*keys.Version
	Versions() []*keys.Version
	Usage(keyID string) *keys.Usage
	Policy(name string) *directory.Policy
	Policies() []*directory.Policy // in order of name
	Approval(id string) *directory.Approval
	TenantLists
}

// TenantLists iterate over a tenant's records in order of name, or of id where they have no name that is the tenant's. They seek the
// first record of the span and read no further than the caller does.
type TenantLists interface {
	ContextsIn(s directory.Span) iter.Seq[*directory.Context]
	ObjectsIn(s directory.Span) iter.Seq[*keys.Object]
	ApplicationsIn(s directory.Span) iter.Seq[*directory.Application]
	UsersIn(s directory.Span) iter.Seq[*directory.User]
	PoliciesIn(s directory.Span) iter.Seq[*directory.Policy]
	InvitationsIn(s directory.Span) iter.Seq[*directory.Invitation]
	ApprovalsIn(s directory.Span) iter.Seq[*directory.Approval]
	ImportsIn(s directory.Span) iter.Seq[*keys.Import]
	// VersionsBelow are the versions of a key object, or with no object's name of a context's own key, newest first: those with
	// a lower number, or with 0 all.
	VersionsBelow(context, object string, number uint32) iter.Seq[*keys.Version]
}

// Store is replicated state as the engine needs it.
type Store interface {
	// Propose makes the command part of the log and returns its outcome once this node has applied it. A refused outcome
	// comes back as an error of that kind. Errors of kind LedgerUnavailable leave it open whether the command was applied.
	Propose(ctx context.Context, c command.Command) (command.Outcome, error)
	// View returns the newest applied state.
	View() View
	// Epoch changes whenever an applied command may have changed a right, a context or a key version's state. It is read
	// on every operation and costs one atomic load.
	Epoch() uint64
	// Leads reports whether this node leads the cluster, as far as it knows: two can think so for a moment.
	Leads() bool
	// Compact removes what destroyed keys left on this node's disk. It does nothing when no key was destroyed since.
	Compact(ctx context.Context) error

	// Lease returns until when this node may answer from its state, on a clock of its own: math.MaxInt64 for a single node, 0 if it
	// may not. It is one atomic load. Expired reads that clock. An operation reads the lease, then the records, then calls Expired,
	// and succeeds only if that is false: DESIGN.md, "The fence".
	Lease() int64
	Expired(lease int64) bool
	// Barrier returns once this node has applied all that was committed anywhere before the call.
	Barrier(ctx context.Context) error
}

// AuditLog is the tamper-evident record of operations. Append returns when the record is durable (or, with relaxed
// durability, handed over); its errors carry fault.AuditUnavailable. It must not keep r, which is used again for the next record.
type AuditLog interface {
	Append(r *audit.Record) (audit.Receipt, error)
}
