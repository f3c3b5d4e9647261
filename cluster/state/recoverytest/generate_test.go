package recoverytest

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

const (
	day  = 24 * 60 * 60 * 1000
	year = 365 * day
)

// generator returns a command that the site will probably accept. IDs are unique across sites, as random ones are, but
// names come from short lists, so that they collide.
type generator func(g *gen) command.Command

var generators = [][]generator{
	slices.Concat(keyCommands, signingCommands), secretCommands, userCommands, applicationCommands, clusterCommands,
}

type gen struct {
	*world
	site *site
	txn  *memdb.Txn
}

// impossible is the panic with which a generator gives up.
type impossible struct{}

func (g *gen) require(condition bool) {
	if !condition {
		panic(impossible{})
	}
}

func list[R any](g *gen, table string, conditions ...func(*R) bool) (found []*R) {
	all, err := g.txn.Get(table, "id")
	g.must(err)
	for record := all.Next(); record != nil; record = all.Next() {
		if r := record.(*R); !slices.ContainsFunc(conditions, func(holds func(*R) bool) bool { return !holds(r) }) {
			found = append(found, r)
		}
	}
	return found
}

// pick returns a random record that meets the conditions.
func pick[R any](g *gen, table string, conditions ...func(*R) bool) *R {
	found := list(g, table, conditions...)
	g.require(len(found) > 0)
	return oneOf(g.world, found...)
}

func (g *gen) tenant() string { return pick[entity.Tenant](g, "tenants").ID }

func (g *gen) hash() [32]byte { return sha256.Sum256([]byte(g.id("hash"))) }

func (g *gen) bytes() []byte { h := g.hash(); return h[:] }

func (g *gen) status() entity.Status { return oneOf(g.world, entity.Enabled, entity.Disabled) }

// waitUntil advances the clock to a deadline.
func (g *gen) waitUntil(deadline int64) int64 {
	g.now = max(g.now, deadline)
	return g.now
}

// sealed returns a unique value that is sealed under a tenant's master key.
func (g *gen) sealed(tenant string) []byte {
	return fmt.Appendf(keys.Mark(g.site.view().Generation(tenant)), "%-48s", g.id("value"))
}

func createTenant(g *gen) command.Command {
	g.require(len(list[entity.Tenant](g, "tenants")) < 2)
	c := statetest.NewTenant(g.id("tenant"))
	c.Tenant.Name = oneOf(g.world, "acme", "globex")
	return c
}

var tenantCommands = []generator{
	createTenant,
	func(g *gen) command.Command {
		return command.SetTenantStatus{Tenant: g.tenant(), Status: oneOf(g.world, entity.Enabled, g.status())}
	},
	func(g *gen) command.Command {
		t := pick[entity.Tenant](g, "tenants")
		g.require(t.DeleteAt != 0 || g.IntN(4) == 0)
		return command.ScheduleTenantDeletion{Tenant: t.ID, At: g.now, Wait: day, Cancel: t.DeleteAt != 0}
	},
	func(g *gen) command.Command {
		t := pick(g, "tenants", func(t *entity.Tenant) bool { return t.DeleteAt != 0 })
		return command.DeleteTenant{Tenant: t.ID, At: g.waitUntil(t.DeleteAt)}
	},
	func(g *gen) command.Command {
		t := pick[entity.Tenant](g, "tenants")
		s := entity.Settings{
			Revision: t.EffectiveSettings().Revision + 1, DestroyWait: oneOf[int64](g.world, 0, day, 30*day), ForbidTransitFormat: g.IntN(4) == 0,
		}
		if g.coin() {
			s.Approvals = []entity.ApprovalRule{statetest.Rule(entity.ActionDeleteTenant, 1)}
		}
		if g.coin() {
			s.SubjectRate = entity.Rate{PerSecond: 10, Burst: 10}
		}
		return command.ChangeSettings{Tenant: t.ID, Settings: s}
	},
	func(g *gen) command.Command {
		u := g.user()
		c := statetest.NewRequest(u.Tenant, g.id("approval"), u.ID, 1, entity.ActionDeleteTenant,
			command.ScheduleTenantDeletion{Tenant: u.Tenant, At: g.now, Wait: day})
		c.Approval.Revision, c.Approval.CreatedAt, c.Approval.ExpiresAt = u.Revision, g.now, g.now+year
		return c
	},
	func(g *gen) command.Command {
		a := g.pendingApproval()
		voter := pick(g, "users", func(u *entity.User) bool { return u.Tenant == a.Tenant && u.ID != a.Requester })
		return command.DecideApproval{Tenant: a.Tenant, ID: a.ID, Decision: entity.Decision{User: voter.ID, At: g.now, Approve: g.coin()}}
	},
	func(g *gen) command.Command {
		a := g.pendingApproval()
		g.require(g.coin())
		return command.CancelApproval{Tenant: a.Tenant, ID: a.ID, User: a.Requester, At: g.now}
	},
	func(g *gen) command.Command {
		c := statetest.NewPolicy(g.tenant(), oneOf(g.world, "strong", "strict"))
		c.Create = g.site.view().Tenant(c.Policy.Tenant).Policy(c.Policy.Name) == nil
		c.Policy.Expression, c.Policy.Status, c.Policy.CreatedAt, c.Policy.UpdatedAt = g.id("rule"), g.status(), g.now, g.now
		return c
	},
	func(g *gen) command.Command {
		p := pick[entity.Policy](g, "policies")
		return command.DeletePolicy{Tenant: p.Tenant, Name: p.Name}
	},
	func(g *gen) command.Command {
		c := statetest.NewAuditHold(g.tenant(), oneOf(g.world, "case-a", "case-b"))
		c.Hold.ID = g.id("hold")
		return c
	},
	func(g *gen) command.Command {
		return command.ReleaseAuditHold{ID: pick[entity.AuditHold](g, "auditholds").ID}
	},
}

func (g *gen) pendingApproval() *entity.Approval {
	return pick(g, "approvals", func(a *entity.Approval) bool { return a.State == entity.ApprovalPending })
}
