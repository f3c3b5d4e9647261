//go:build recording

package recoverytest

import (
	"reflect"
	"strings"
	"testing"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// ruleFixture supplies tools/dev/record-commands.sh with results that no rule test produces, mostly rejections. Its tests
// state each result, so that a command cannot stop at an earlier check unnoticed.
type ruleFixture struct {
	*gen
	t *testing.T
}

// newRuleFixture returns statetest.World at the newest protocol version. In tenantA, nothing needs approval, and the
// application may have opaque tokens.
func newRuleFixture(t *testing.T) ruleFixture {
	f := ruleFixture{gen: newFixture(), t: t}
	for _, m := range f.site.view().ActiveMembers() {
		f.accept(command.UpdateMember{ID: m.ID, Address: m.Address, CommandVersion: newestVersion})
	}

	f.accept(command.FinalizeVersion{Version: newestVersion}, statetest.Settings(2))

	app := *f.site.view().Application(statetest.AppID(tenantA))
	app.SealedKey = f.sealed(tenantA)
	f.insert("applications", &app)
	return f
}

func (f ruleFixture) accept(commands ...command.Command) {
	f.t.Helper()
	for _, c := range commands {
		if out, _ := f.apply(f.site, c); out.Refused != 0 {
			f.t.Errorf("%T: got rejection %q, want success", c, out.Detail)
		}
	}
}

// reject applies commands that must each be rejected with a text that contains want.
func (f ruleFixture) reject(want string, commands ...command.Command) {
	f.t.Helper()
	for i, c := range commands {
		if out, _ := f.apply(f.site, c); !strings.Contains(out.Detail, want) {
			f.t.Errorf("command %d, %T: got %+v, want a rejection with %q", i, c, out, want)
		}
	}
}

// setQuota lowers one quota, and resets all others.
func (f ruleFixture) setQuota(resource string, scope entity.QuotaScope, limit int) {
	settings := statetest.NewClusterSettings(1, "").Settings
	settings.Quotas = []entity.QuotaLimit{{Resource: resource, Scope: scope, Limit: limit}}
	f.insert("clustersettings", &settings)
}

func (f ruleFixture) addMember(id string) entity.Member {
	c := statetest.NewMember(id)
	c.Member.CommandVersion = newestVersion
	f.insert("members", &c.Member)
	return c.Member
}

func (f ruleFixture) addOperator(n int) *entity.User {
	c := statetest.User(tenantA, n, entity.Operator)
	c.User.Password = "$argon2id$operator"
	f.accept(c)
	return &c.User
}

func TestCommandsBeforeTheCluster(t *testing.T) {
	w := newWorld(1, &tally{accepted: map[reflect.Type]int{}})
	f := ruleFixture{gen: &gen{world: w, site: &site{db: state.New()}}, t: t}
	tenant := statetest.NewTenant(tenantA)
	once := command.Once{ID: [16]byte{1}, Command: statetest.Encoded(tenant)}

	f.accept(command.Tick{})
	f.reject("there is no cluster yet", tenant, once, statetest.NewMember("node-1"), command.FinalizeVersion{Version: 1})

	// The rejection was not stored, so a retry succeeds.
	f.accept(statetest.NewCluster(), once, command.Tick{})
}

func TestMembershipResults(t *testing.T) {
	f := newRuleFixture(t)
	first := f.addMember("node-1")
	second := f.addMember("node-2")

	f.accept(command.Tick{})
	f.reject("has a node with this name",
		command.UpdateMember{ID: second.ID, Address: second.Address, CommandVersion: newestVersion, Name: first.Name})
	f.reject("a new history needs an ID", command.RenewHistory{}, command.ForkAfterLoss{At: f.now}, command.ForkAfterLoss{History: 1})
}

func TestMasterKeyResults(t *testing.T) {
	f := newRuleFixture(t)
	maker := f.addMember("node-1")
	operator := f.addOperator(9)
	f.accept(command.BeginMasterKey{Generation: 2, Maker: maker.ID, At: f.now})

	f.reject("the member does not exist",
		command.GiveMasterKey{Generation: 2, Node: "unknown", Transfer: *statetest.NewKeyTransfer()},
		command.HoldMasterKey{Generation: 2, Node: "unknown", At: f.now, Check: statetest.JoinCheckValues()})
	f.reject("the activation has no time", command.ActivateMasterKey{Generation: 2})
	f.reject("the pending request has changed", command.RetireMasterKey{Generation: 2, By: operator.ID, At: f.now, Rejects: 1})

	deleted := command.ResealedKey{Of: command.InVersion, Tenant: tenantA, ID: "unknown", Sealed: f.sealed(tenantA)}
	f.accept(command.ResealKeys{At: f.now, Keys: []command.ResealedKey{deleted}})
}

func TestStandbyWaiverResults(t *testing.T) {
	f := newRuleFixture(t)
	first := f.addMember("standby-1")
	second := f.addMember("standby-2")
	f.accept(command.SetStandby{Members: []string{first.ID, second.ID}, Standby: true, At: f.now})

	f.insert("masterkeys", &entity.MasterKey{Generation: 2, ActiveAt: 1, Check: statetest.JoinCheckValues()})
	next := entity.Authority{Certificate: f.bytes(), Key: f.sealed(tenantA)}
	if got := keys.AuthorityUnder(next.Key); got != 2 {
		t.Fatalf("got a CA key under generation %d, want 2", got)
	}
	f.accept(command.PrepareAuthority{Next: next})

	for _, standby := range []string{second.ID, first.ID} {
		f.reject("a standby does not have the master key", command.UseAuthority{At: f.now})
		f.accept(command.WaiveStandbys{Generation: 2, Standbys: []string{standby}})
	}
	f.accept(command.UseAuthority{At: f.now})
}

func TestClusterSettingsResults(t *testing.T) {
	f := newRuleFixture(t)
	requester := f.addOperator(8)
	approver := f.addOperator(9)

	for i, part := range []string{"limits", "audit", "limits"} {
		c := statetest.NewClusterSettings(uint64(i+1), requester.ID)
		c.Settings.Parts = []entity.SettingsPart{{Name: part}}
		f.accept(c)
	}

	request := statetest.NewSettingsRequest(4, requester)
	f.reject("the cluster settings are not valid",
		statetest.Changed(request, func(c *command.RequestClusterSettings) { c.Request.ID = "" }),
		statetest.Changed(request, func(c *command.RequestClusterSettings) { c.Request.ExpiresAt = 1 }))
	f.accept(request)

	f.insert("clustersettings", &request.Request.Settings) // takes the request's revision
	f.reject("changed concurrently", command.DecideClusterSettings{ID: request.Request.ID, By: approver.ID, At: f.now, Approve: true})
}

func TestConsentResults(t *testing.T) {
	f := newRuleFixture(t)
	first := f.addOperator(8)
	second := f.addOperator(9)
	f.accept(command.ChangeApprovers{At: f.now, Change: entity.ApproverChange{Add: []string{first.ID, second.ID}}})

	f.reject("does not exist",
		command.SetConsent{Request: "request", By: first.ID, At: f.now, Use: true},
		command.SetConsent{Request: "request", By: first.ID, At: f.now, Reject: true})
	f.accept(
		command.SetConsent{Request: "request", By: first.ID, At: f.now},
		command.SetConsent{Request: "request", By: second.ID, At: f.now, Use: true})

	remove := func(users ...string) command.Command {
		return command.ChangeApprovers{By: first.ID, At: f.now, Change: entity.ApproverChange{Remove: users}}
	}
	f.reject("the user is not an approver", remove(statetest.UserID(tenantA, 1)))
	f.reject("must have 1 to 32 approvers", remove(first.ID, second.ID))
}

func TestRecordQuotaResults(t *testing.T) {
	f := newRuleFixture(t)
	for _, quota := range []struct {
		resource string
		create   command.Command
	}{
		{"tenants", statetest.NewTenant("ten-c")},
		{"contexts", statetest.NewContext(tenantA, "pear", statetest.KeyID("pear", 1))},
		{"contexts", f.transitKeyOfType("pear", entity.TransitAES256)},
		{"keys", statetest.NewKey(tenantA, statetest.Orchard, "pear", statetest.OrchardKey(1, 9))},
		{"keys", f.transitKeyOfType("pear", entity.TransitEd25519)},
		{"bindings", statetest.NewBinding(tenantA, "two", "ns:other:*")},
		{"tokens", statetest.NewOpaqueToken(tenantA, "new")},
	} {
		f.setQuota(quota.resource, entity.PerCluster, 2) // each of the two tenants accounts for one record
		f.reject("the cluster has 2 "+quota.resource, quota.create)
	}
}
