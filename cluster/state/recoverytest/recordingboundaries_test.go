//go:build recording

package recoverytest

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

const tenantA = "ten-a"

// boundaries lists the commands whose result changed with a protocol version, where no other recorded test shows the
// change. Each generator starts from statetest.World.
var boundaries = []struct {
	name     string
	since    uint32
	generate generator
}{
	{"policy for a context with capitals", 3, policyForWideName},
	{"long description", 3, longDescription},
	{"reason with multibyte characters", 3, multibyteReason},
	{"usage of an imported key", 3, importedKeyUsage},
	{"too many key versions", 3, rotationBeyondLimit},
	{"too many applications", 3, applicationBeyondQuota},
	{"finalization after an access recovery", 3, finalizationAfterRecovery},
	{"request to adopt a key", 4, adoptionRequest},
	{"device login with a session limit", 4, limitedDeviceLogin},
	{"join of a standby", 4, standbyJoin},
	{"renamed member", 4, memberRename},
	{"transfer without wrapping keys", 4, masterOnlyTransfer},
	{"transfer before the check values", 4, earlyTransfer},
	{"grant without self-service", 5, grantWithoutSelfService},
	{"derived key pairs", 5, derivedKeyPairs},
	{"reserved transit key name", 5, reservedTransitName},
	{"full token quota", 5, tokenBeyondQuota},
	{"service user of another tenant", 5, containmentAcrossTenants},
	{"disabled approver", 5, retirementByDisabledUser},
	{"certificate of an application with its own key", 6, writeWithCertificate},
	{"import that reaches its minimum version", 6, versionAtAwaitedMinimum},
	{"user's own password change", 7, ownPasswordChange},
}

// TestVersionBoundaries supplies tools/dev/record-commands.sh with both sides of each boundary.
func TestVersionBoundaries(t *testing.T) {
	for _, b := range boundaries {
		oldOutcome, oldDigest := resultAt(b.since-1, b.generate)
		newOutcome, newDigest := resultAt(b.since, b.generate)
		if oldOutcome == newOutcome && oldDigest == newDigest {
			t.Errorf("%s: got %+v and the same state before version %d, want a difference", b.name, oldOutcome, b.since)
		}
	}
}

// resultAt applies a generator's command at a protocol version. The digest omits that version.
func resultAt(version uint32, generate generator) (command.Outcome, [32]byte) {
	g := newFixture()
	c := generate(g)

	g.editCluster(func(c *entity.Cluster) { c.CommandVersion = version })
	outcome, _ := g.apply(g.site, c)

	g.editCluster(func(c *entity.Cluster) { c.CommandVersion = 0 })
	return outcome, g.site.view().Digest()
}

// newFixture returns statetest.World at protocol version 4, the newest whose writes have no stamps.
func newFixture() *gen {
	g := &gen{world: newWorld(1, &tally{accepted: map[reflect.Type]int{}}), site: &site{db: state.New()}}
	g.now = 100
	g.prepare(statetest.World()...)
	g.editCluster(func(c *entity.Cluster) { c.CommandVersion = 4 })
	return g
}

// prepare applies commands that must be accepted.
func (g *gen) prepare(commands ...command.Command) {
	for _, c := range commands {
		if out, _ := g.apply(g.site, c); out.Refused != 0 {
			g.failf("%T: got rejection %q, want success", c, out.Detail)
		}
	}
}

// insert writes records without a command, and reloads the state so that the quotas count them.
func (g *gen) insert(table string, records ...any) {
	txn := g.site.db.Txn(true)
	for _, record := range records {
		g.must(txn.Insert(table, record))
	}
	txn.Commit()
	g.site.db = g.reload(g.site.view())
}

func (g *gen) editCluster(edit func(*entity.Cluster)) {
	cluster := *g.site.view().Cluster()
	edit(&cluster)
	g.insert("cluster", &cluster)
}

func policyForWideName(*gen) command.Command {
	c := statetest.NewPolicy(tenantA, "wide")
	c.Policy.Contexts = []string{"Orchard.EU"}
	return c
}

func longDescription(*gen) command.Command {
	c := statetest.NewPolicy(tenantA, "long")
	c.Policy.Description = strings.Repeat("é", entity.TextBytesBefore3/2+1)
	return c
}

func multibyteReason(g *gen) command.Command {
	return command.SetVersionState{
		Tenant: tenantA, Key: statetest.OrchardKey(1, 2), State: keys.Suspended, At: g.now,
		Reason: strings.Repeat("é", entity.ReasonMax),
	}
}

func importedKeyUsage(*gen) command.Command {
	return command.MergeUsage{Usage: []keys.Usage{{Key: keys.LegacyUse(1, statetest.Orchard), Tenant: tenantA, Protected: 1}}}
}

func rotationBeyondLimit(g *gen) command.Command {
	context := *g.site.view().Tenant(tenantA).Context(statetest.Orchard)
	context.Versions = 100_000
	g.insert("contexts", &context)
	return command.RotateContext{Version: statetest.NewVersion(tenantA, context.Name, context.Versions+1, statetest.OrchardKey(1, 9))}
}

func applicationBeyondQuota(g *gen) command.Command {
	create := func() command.CreateApplication {
		c := statetest.NewApplication(tenantA, g.id("app"))
		c.Application.CreatedBy = statetest.UserID(tenantA, 9)
		return c
	}
	g.prepare(statetest.User(tenantA, 9, entity.Developer))

	var applications []any
	for range entity.DefaultQuota("applications", entity.PerDeveloper) {
		applications = append(applications, new(create().Application))
	}
	g.insert("applications", applications...)
	return create()
}

func finalizationAfterRecovery(g *gen) command.Command {
	recovery := statetest.NewInvitation(tenantA, "recovery", g.hash(), g.now, g.now+day)
	recovery.Invitation.CreatedBy = ""
	g.prepare(recovery)
	for _, m := range g.site.view().ActiveMembers() {
		g.prepare(command.UpdateMember{ID: m.ID, Address: m.Address, CommandVersion: newestVersion})
	}

	g.editCluster(func(c *entity.Cluster) { c.CommandVersion = 1 })
	g.prepare(command.FinalizeVersion{Version: 2})
	return command.FinalizeVersion{Version: 3}
}

func adoptionRequest(*gen) command.Command {
	adopt := statetest.NewKey(tenantA, statetest.Orchard, "adopted", statetest.OrchardKey(1, 9))
	adopt.Version.Wrapped = keys.AdoptedKey{Store: "pki", URI: "pkcs11:id=%01"}.Blob()
	return statetest.NewRequest(tenantA, "adoption", statetest.UserID(tenantA, 1), entity.AdoptionApprovers, entity.ActionAdoptKey, adopt)
}

func limitedDeviceLogin(g *gen) command.Command {
	g.prepare(statetest.NewDevice("CODE-0009", g.hash(), g.now, g.now+day))
	return command.DecideDevice{
		UserCode: "CODE-0009", Tenant: tenantA, User: statetest.UserID(tenantA, 1), Approve: true, At: g.now, SessionEnds: g.now + day,
	}
}

func standbyJoin(g *gen) command.Command {
	operator := statetest.User(tenantA, 9, entity.Operator)
	invite := statetest.NewJoinInvitation(9, g.now, statetest.ExpiryTime)
	invite.Invitation.CreatedBy = operator.User.ID
	g.prepare(operator, invite)

	c := statetest.NewJoin(9, g.now, statetest.ExpiryTime)
	c.Join.Standby = true
	c.Join.CommandVersion = newestVersion
	return c
}

func memberRename(g *gen) command.Command {
	m := g.site.view().ActiveMembers()[0]
	return command.UpdateMember{ID: m.ID, Address: m.Address, CommandVersion: newestVersion, Name: "renamed"}
}

func masterOnlyTransfer(*gen) command.Command {
	c := statetest.NewCustodians("00000009", "")
	transfer := &c.Custodians.Keys[0].Transfer
	transfer.WrapPrivate, transfer.WrapSecret = nil, nil
	clear(transfer.Check.WrapPrivate)
	clear(transfer.Check.WrapSecret)
	return c
}

func earlyTransfer(g *gen) command.Command {
	node := g.site.view().ActiveMembers()[0].ID
	request := &entity.MasterRequest{NodeKey: g.bytes(), JoinKey: g.bytes(), OAEP: "SHA-256", Signature: g.bytes()}
	pending := &entity.MasterKey{Generation: 9, BeganAt: g.now}
	g.insert("masterkeys", pending.With(entity.MasterHolder{Node: node, Request: request}))
	return command.GiveMasterKey{Generation: 9, Node: node, JoinKey: sha256.Sum256(request.JoinKey), Transfer: transferOf(pending)}
}

func grantWithoutSelfService(g *gen) command.Command {
	developer := statetest.User(tenantA, 9, entity.Developer)
	session := g.newSession(tenantA, developer.User.ID)
	g.prepare(developer, command.CreateSession{Session: session})

	c := statetest.NewApplication(tenantA, "app-new", statetest.Orchard)
	c.Application.CreatedBy = session.User
	return command.Guarded{Tenant: tenantA, User: session.User, Session: session.Hash, At: g.now, Command: statetest.Encoded(c)}
}

// transitKeyOfType returns the creation of an AES-256 or Ed25519 transit key.
func (g *gen) transitKeyOfType(name string, keyType entity.TransitType) command.CreateTransitKey {
	for {
		c := g.newTransitKey(statetest.NewContext(tenantA, name, "").Context).(command.CreateTransitKey)
		if c.Context.Transit.Type == keyType {
			return c
		}
	}
}

func derivedKeyPairs(g *gen) command.Command {
	c := g.transitKeyOfType("derived", entity.TransitEd25519)
	c.Context.Transit.Derived = true
	return c
}

func reservedTransitName(g *gen) command.Command {
	return g.transitKeyOfType(fmt.Sprintf("_aside.%016x.pear", 1), entity.TransitAES256)
}

// tokenBeyondQuota lowers the quota, in place of the 100,000 tokens that would fill it at protocol version 4.
func tokenBeyondQuota(g *gen) command.Command {
	other := statetest.NewApplication(tenantA, "app-other")
	other.Application.SealedKey = g.sealed(tenantA)
	g.prepare(other)

	expired := statetest.NewOpaqueToken(tenantA, "expired").Token
	expired.ExpiresAt = 1
	g.insert("tokens", &expired)

	settings := statetest.NewClusterSettings(1, "").Settings
	settings.Quotas = []entity.QuotaLimit{{Resource: "tokens", Scope: entity.PerTenant, Limit: 1}}
	g.insert("clustersettings", &settings)

	c := statetest.NewOpaqueToken(tenantA, "new")
	c.Token.Application = other.Application.ID
	return c
}

func containmentAcrossTenants(g *gen) command.Command {
	service := statetest.User("ten-b", 9, entity.Developer).User
	service.Service = true
	service.Controls = []entity.Control{{User: "*"}} // too many controllers to record
	g.insert("users", &service)

	credential := g.newSession(service.Tenant, service.ID)
	credential.IssuedBy = "usr-deleted"
	g.insert("sessions", &credential)
	return command.ContainUser{Tenant: tenantA, User: statetest.UserID(tenantA, 3)}
}

func retirementByDisabledUser(g *gen) command.Command {
	operator := statetest.User(tenantA, 9, entity.Operator).User
	operator.Status = entity.Disabled
	g.insert("users", &operator)
	g.insert("masterkeys", &entity.MasterKey{Generation: 8, ActiveAt: 1}, &entity.MasterKey{Generation: 9, ActiveAt: 2})
	g.editCluster(func(c *entity.Cluster) { c.TwoPeople = true })
	return command.RetireMasterKey{Generation: 8, By: operator.ID, At: day, Abandon: true}
}

func writeWithCertificate(g *gen) command.Command {
	create := statetest.NewApplication(tenantA, "app-own-key")
	create.Application.PrefixGrants = []entity.PrefixGrant{{Prefix: "pe", Encrypt: true, Manage: true, MaxKeys: 1}}
	g.prepare(create)

	return command.GuardedApplication{
		Tenant: tenantA, Application: create.Application.ID, Target: entity.Target{Context: "pear"},
		Credential: command.Credential{KeyID: create.Application.KeyID, Certificate: true},
		Command:    statetest.Encoded(g.transitKeyOfType("pear", entity.TransitAES256)),
	}
}

func versionAtAwaitedMinimum(g *gen) command.Command {
	create := g.transitKeyOfType("pear", entity.TransitAES256)
	create.Context.Transit.MinEncryption = 2
	g.prepare(create)
	return command.AddTransitVersions{Tenant: tenantA, Name: "pear", Versions: []keys.Version{g.contextVersion(&create.Context, 2)}}
}

func ownPasswordChange(*gen) command.Command {
	return command.SetPassword{Tenant: tenantA, User: statetest.UserID(tenantA, 1), Password: "$argon2id$new"}
}
