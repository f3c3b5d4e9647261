//go:build recording

package recoverytest

import (
	"encoding/binary"
	"fmt"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

const tooManyChildren = "there are too many child tokens"

func (f ruleFixture) issueToken() entity.OpaqueToken {
	c := statetest.NewOpaqueToken(tenantA, fmt.Sprint("root-", f.next()))
	f.accept(c)
	return c.Token
}

// childOf returns the creation of a child token that is valid for a day. Its hash is a counter, so that thousands of
// tokens compress well.
func (f ruleFixture) childOf(parent entity.OpaqueToken) command.CreateOpaqueToken {
	serial := f.next()
	child := entity.OpaqueToken{
		ID: fmt.Sprint("child-", serial), Tenant: parent.Tenant, Application: parent.Application,
		Kind: entity.TokenChild, Parent: parent.ID, Child: &entity.ChildToken{Ancestors: parent.Lineage()},
		CreatedAt: f.now, ExpiresAt: f.now + day, NotAfter: f.now + day,
	}
	binary.BigEndian.PutUint64(child.Hash[:], uint64(serial))
	return command.CreateOpaqueToken{Token: child}
}

// insertChildren stores count child tokens, spread evenly over the parents.
func (f ruleFixture) insertChildren(count int, parents ...entity.OpaqueToken) {
	var children []any
	for i := range count {
		c := f.childOf(parents[i%len(parents)])
		children = append(children, &c.Token)
	}
	f.insert("tokens", children...)
}

// Each fixed limit has its own test, because a test's log keeps only one command per outcome in a large state.
func TestChildTokensPerRoot(t *testing.T) {
	f := newRuleFixture(t)
	root := f.issueToken()
	f.insertChildren(entity.ChildTokensPerRoot-1, root)

	f.accept(f.childOf(root))
	f.reject(tooManyChildren, f.childOf(root))
}

func TestChildTokensPerApplication(t *testing.T) {
	f := newRuleFixture(t)
	var roots []entity.OpaqueToken
	for range entity.ChildTokensPerApplication/entity.ChildTokensPerRoot + 1 {
		roots = append(roots, f.issueToken())
	}
	f.insertChildren(entity.ChildTokensPerApplication-1, roots...)

	f.accept(f.childOf(roots[0]))
	f.reject(tooManyChildren, f.childOf(roots[0]))
}

func TestChildTokenQuotaResults(t *testing.T) {
	const quotaForTwoChildren = 2 * 100 / entity.ChildTokenPercent

	for _, scope := range []entity.QuotaScope{entity.PerTenant, entity.PerCluster} {
		f := newRuleFixture(t)
		root := f.issueToken()
		f.setQuota("tokens", scope, quotaForTwoChildren)
		revoked := statetest.NewOpaqueToken(tenantA, "revoked").Token
		f.insertChildren(1, revoked)

		f.accept(f.childOf(root))
		f.accept(f.childOf(root)) // replaces the orphan
		f.reject(tooManyChildren, f.childOf(root))

		f.now += day
		f.accept(f.childOf(root)) // replaces an expired token
	}
}

func TestChildTokenLineageResults(t *testing.T) {
	f := newRuleFixture(t)
	parent := f.issueToken()
	f.reject("the opaque token is not valid",
		statetest.Changed(f.childOf(parent), func(c *command.CreateOpaqueToken) { c.Token.Kind = entity.TokenIssued }),
		statetest.Changed(f.childOf(parent), func(c *command.CreateOpaqueToken) {
			c.Token.ExpiresAt = entity.NoExpiry
			c.Token.NotAfter = entity.NoExpiry
		}))

	for range entity.ChildTokenDepthMax {
		child := f.childOf(parent)
		f.accept(child)
		parent = child.Token
	}
	f.reject("the opaque token is not valid", f.childOf(parent))

	f.accept(command.PurgeOpaqueTokens{Tenant: tenantA, Before: parent.ExpiresAt})
	f.accept(command.PurgeOpaqueTokens{Tenant: tenantA, Before: parent.ExpiresAt + 1})
}

func TestApplicationTokenResults(t *testing.T) {
	f := newRuleFixture(t)
	app := f.site.view().Application(statetest.AppID(tenantA))

	f.setQuota("tokens", entity.PerTenant, 1)
	f.accept(statetest.NewLoginToken(tenantA, "evicting", entity.TokenCertificate, app.KeyID))

	refresh := statetest.NewRefresh(tenantA, app.ID, "ref-new", 9, f.now, day)
	refresh.Family.ClientKey = "removed"
	f.reject("client key", refresh)

	expired := entity.RevokedToken{Token: f.hash(), Tenant: tenantA, Application: app.ID, ExpiresAt: f.now}
	f.accept(command.RevokeAccess{At: f.now, Token: expired})
}
