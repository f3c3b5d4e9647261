package statetest

import (
	"fmt"
	"slices"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// Names that must never be readable on disk or in a log.
const (
	SecretContext     = "zebra-context"
	SecretApplication = "walrus-application" // #nosec G101 -- a name, not a credential
)

// Seed returns the commands for a small state with two tenants. See World for a state that fills every table.
func Seed() []command.Command {
	app := NewApplication("ten-a", "app-1", SecretContext)
	app.Application.Name = SecretApplication
	return []command.Command{
		NewCluster(), NewTenant("ten-a"), NewTenant("ten-b"),
		NewContext("ten-a", SecretContext, KeyID(SecretContext, 1)),
		NewContext("ten-b", SecretContext, KeyID(SecretContext, 2)),
		NewContext("ten-a", "apple", KeyID("apple", 3)),
		app, NewUser("ten-a", "usr-1"), NewSession("ten-a", "usr-1", 1, 10, 20), NewRefresh("ten-a", "app-1", "ref-1", 1, 10, 20),
	}
}

// Names used by FullTenant. Names that need only be unique within a tenant are the same in every tenant.
const (
	Orchard     = "orchard"
	Press       = "press"
	StrongRule  = "strong"
	ApprovalOne = "approval_0000000000000001"
	InviteOne   = "invitation_0000000000000001"
	HoldOne     = "case-1"
	SubjectOne  = "subject-one"
	IssuerOne   = "https://id.example.com"
	// ExpiryTime is the expiry of the sessions, codes and requests of FullTenant.
	ExpiryTime = 9000
)

// UserID returns the ID of a FullTenant user: 1 and 2 are owners, 3 and 4 administrators, and 5 is a viewer from an
// identity provider.
func UserID(tenant string, n int) string { return fmt.Sprintf("usr-%s-%d", tenant, n) }

func User(tenant string, n int, roles ...entity.Role) command.CreateUser {
	c := NewUser(tenant, UserID(tenant, n))
	c.User.Roles = roles
	return c
}

func AppID(tenant string) string    { return "app-" + tenant }
func FamilyID(tenant string) string { return "ref-" + tenant }

// OrchardKey returns the ID of key version i in the tenant that FullTenant creates with number n. Versions 1
// (deactivated) and 2 (active) belong to the context Orchard. Version 3 (active) belongs to the named key Press.
func OrchardKey(n byte, i int) string { return KeyID(Orchard, int(n)<<8|i) }

// CodeHash returns the hash of credential i of tenant number n. The credentials are user 1's session (i = 1), a refresh
// token (2), an invitation (3), a device code (4) and user 2's session (5).
func CodeHash(n byte, i byte) [32]byte { return [32]byte(Fill(32, n<<4|i)) }

// FullTenant returns the commands for a tenant with a record in every tenant table. Destroying a key needs two
// approvals, and user 1 has requested the destruction of OrchardKey(n, 1).
func FullTenant(tenant string, n byte) []command.Command {
	app := NewApplication(tenant, AppID(tenant), Orchard)
	app.Application.CreatedBy, app.Application.Environment = UserID(tenant, 1), "production"
	app.Application.Certificate = Fill(32, n)
	legacy := NewLegacy(tenant, Orchard, "key_orchard_a1b2c3d4", uint32(n))
	legacy.Masters, legacy.Import = []keys.LegacyMaster{NewMaster(tenant, uint32(n))}, ImportHSM
	viewer := User(tenant, 5, entity.Viewer)
	viewer.User.Issuer, viewer.User.Subject = IssuerOne, SubjectOne
	second := NewSession(tenant, UserID(tenant, 2), 0, 10, ExpiryTime)
	second.Session.Hash = CodeHash(n, 5)
	session := NewSession(tenant, UserID(tenant, 1), 0, 10, ExpiryTime)
	session.Session.Hash = CodeHash(n, 1)
	refresh := NewRefresh(tenant, AppID(tenant), FamilyID(tenant), 0, 10, ExpiryTime)
	refresh.Family.Hash = CodeHash(n, 2)
	code := fmt.Sprintf("CODE-%04d", n)
	return []command.Command{
		NewTenant(tenant), NewContext(tenant, Orchard, OrchardKey(n, 1)),
		command.RotateContext{Version: NewVersion(tenant, Orchard, 2, OrchardKey(n, 2))},
		User(tenant, 1, entity.Owner), User(tenant, 2, entity.Owner), User(tenant, 3, entity.Admin),
		User(tenant, 4, entity.Admin), viewer,
		session, second, app, refresh,
		NewKey(tenant, Orchard, Press, OrchardKey(n, 3)),
		HSMImport(tenant, ImportHSM, 1, ExpiryTime), legacy, NewImport(tenant, ImportOne, 1, ExpiryTime),
		NewInvitation(tenant, InviteOne, CodeHash(n, 3), 10, ExpiryTime),
		NewDevice(code, CodeHash(n, 4), 10, ExpiryTime),
		command.DecideDevice{UserCode: code, Tenant: tenant, User: UserID(tenant, 1), Approve: true, At: 20},
		NewPolicy(tenant, StrongRule),
		NewSecretStore(tenant, "store-"+tenant), NewSecret(tenant, "old", 1), SecretDestruction(tenant, "old", 1),
		command.MergeUsage{Usage: []keys.Usage{{Key: OrchardKey(n, 1), Tenant: tenant, Protected: 7, LastProtect: 30}}},
		command.ChangeSettings{Tenant: tenant, Settings: entity.Settings{
			Approvals: []entity.ApprovalRule{{Act: entity.ActionDestroyKey, Approvers: 2}}, Revision: 1,
		}},
		NewRequest(tenant, ApprovalOne, UserID(tenant, 1), 2, entity.ActionDestroyKey, Destruction(tenant, OrchardKey(n, 1))),
		NewAuditHold(tenant, HoldOne),
		NewIssuer(tenant),
		NewBinding(tenant, "one", "ns:shop:*"),
		NewLoginToken(tenant, "one", entity.TokenCertificate, app.Application.KeyID),
	}
}

// World returns the commands for two full tenants (ten-a with number 1 and ten-b with number 2), MembershipCommands,
// and records for the remaining tables.
func World() []command.Command {
	return slices.Concat([]command.Command{NewCluster()}, FullTenant("ten-a", 1), FullTenant("ten-b", 2), MembershipCommands(), []command.Command{
		command.RevokeAccess{At: 5, Token: entity.RevokedToken{
			Token: [32]byte{1}, Tenant: "ten-a", Application: AppID("ten-a"), ExpiresAt: ExpiryTime,
		}},
		command.RecordBackup{Run: entity.BackupRun{ID: "run-1", Backup: "backup-1", Target: "local", Node: "node-1", At: 5}},
		command.Once{ID: [16]byte{1}, Command: Encoded(command.LeaseUsage{Key: OrchardKey(1, 2)})}, // adds only a stored outcome
	})
}
