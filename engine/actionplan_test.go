package engine_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/impact"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/entity"
)

func effects(p *impact.Plan) string {
	var lines []string
	for _, e := range p.Effects {
		lines = append(lines, e.Text)
	}
	return strings.Join(lines, "\n")
}

// TestActionPlans checks that the plan for each action describes its target from the current state and is the same when
// requested again.
func TestActionPlans(t *testing.T) {
	w := newFixture(t, func(c *engine.Config) {
		withCluster(t, c)
		c.Trails = func(_ context.Context, q *audit.Query, _ string, _ map[string]uint64) []auditquery.NodeResult {
			found, err := c.Audit.(*spyAuditLog).Search(t.Context(), *q)
			if err != nil {
				t.Error(err)
			}
			return []auditquery.NodeResult{{SearchResult: found}}
		}
	})
	ctx := t.Context()
	owner := w.userNamed("ann", entity.Owner, entity.Operator)
	w.userNamed("olga", entity.Operator)
	bob := w.userNamed("bob", entity.Developer)
	w.newTenant("acme")
	for range 3 {
		w.mustEncrypt("user-pii", "secret", "")
	}
	if _, err := w.engine.CreatePolicy(ctx, callOf(owner.Subject), engine.PolicySpec{Name: "small", Expression: "data.size < 1000000"}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.CreateKey(ctx, callOf(owner.Subject), engine.KeySpec{Name: "seal", Context: "user-pii", Algorithm: "Ed25519"}); err != nil {
		t.Fatal(err)
	}
	version := w.store.View().Tenant(w.tenant).Context("user-pii").ActiveKey
	clientKey := newClientKeySpec(1)
	if _, err := w.engine.AddClientKey(ctx, callOf(owner.Subject), w.app.ID, *clientKey); err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.CreateIssuer(ctx, callOf(owner.Subject), iam.IssuerSpec{
		Name: "k8s", Issuer: "https://k8s.example.org", Audience: "keys",
		Keys: iam.KeySource{Discovery: true, Discoverable: func(string) bool { return true }},
	}); err != nil {
		t.Fatal(err)
	}
	binding, err := w.engine.CreateBinding(ctx, callOf(owner.Subject), w.app.ID,
		iam.BindingSpec{Issuer: "k8s", Subject: "ns:shop"})
	if err != nil {
		t.Fatal(err)
	}
	token, err := w.engine.IssueOpaqueToken(ctx, callOf(owner.Subject), w.app.ID,
		iam.OpaqueTokenSpec{Hash: [32]byte{1}, SecretID: true})
	if err != nil {
		t.Fatal(err)
	}
	const used = "protect 3 messages"
	says := map[string]struct{ target, says string }{
		"token.delete":  {w.app.ID + "/" + token.ID, "all tokens obtained with it"},
		"issuer.delete": {"k8s", w.app.ID}, "binding.delete": {binding.Record.ID, "ns:shop"},
		"context.rotate": {"user-pii", "1 application (" + w.app.Name + ")"}, "context.disable": {"user-pii", "just now"}, "context.delete": {"user-pii", "must be destroyed first"},
		"context.minimum-version": {"user-pii", "cannot decrypt"}, "key.rotate": {"seal", "new key version"}, "key.disable": {"seal", "1 application"},
		"key.minimum-version": {"seal", "cannot decrypt"}, "key.suspend": {version, used}, "key.deactivate": {version, "until it is rotated"},
		"key.compromise": {version, "no application"}, "key.destroy": {version, "up to 3 messages"}, "legacy.destroy": {"", ""}, "policy.delete": {"small", "all contexts"},
		"application.disable": {w.app.ID, "user-pii"}, "application.delete": {w.app.ID, "No other application may decrypt"},
		"application.revoke-grant": {w.app.ID + "/user-pii", "No other application"}, "token.rotate": {w.app.ID, "refresh token"}, "token.revoke-all": {w.app.ID, "refresh token"},
		"user.disable": {bob.Subject.ID, "1 session is revoked"}, "user.delete": {bob.Subject.ID, "no application"}, "user.sessions-end": {bob.Subject.ID, "1 session"},
		"user.password-reset": {bob.Subject.ID, "1 session"}, "user.passkeys-remove": {bob.Subject.ID, "0 passkeys"}, "passkey.remove": {"", "created with it are revoked"},
		"client-key.remove": {w.app.ID + "/" + entity.ClientKeyID(clientKey.PublicKey), "other credentials"},
		"tenant.disable":    {"acme", "0 users"}, "tenant.delete": {"acme", "0 messages"},
		"cluster.remove": {member(1), "No other node"}, "node.seal": {"", "No other node"}, "cluster.seal": {"", "(currently 1)"}, "node.upgrade": {"", "transfers leadership"},
		"cluster.shutdown": {"", "(currently 1)"}, "cluster.confirm-clock": {"", "retention period"},
		"cluster.switchover": {"", "stop serving"}, "node.restart": {"", "transfers leadership"},
		"cluster.transfer": {"", "Writes pause"}, "cluster.finalise": {"", "roll back"}, "cluster.master-key-rotate": {"", "keeps serving"},
		"key.adopt":     {"", ""},                                            // needs a key store; see TestAdoptionPlanBindsThePublicKey
		"secret.delete": {}, "secret.destroy": {}, "secret-store.delete": {}, // see TestSecretPlans in package server
		"kmip-object.destroy": {}, "kmip-object.destroy-all": {}, // see TestPlansAccountForKMIPObjects in package server
		"approval.decide":           {}, // see TestApproverSeesTheImpactOfEveryCommand in package server
		"cluster.orphan-delete":     {"", "permanently"},
		"cluster.master-key-waive":  {"", "unusable"},
		"cluster.master-key-retire": {"2", "permanently"}, "cluster.ca-rotate": {"", "two steps"}, "audit.hold-release": {"", "permanently deletes"}, "backup.restore": {"backup_1", "Lost records come back"}, "settings.change": {"", "application"},
	}
	outlived := []string{
		"context.disable", "key.suspend", "key.deactivate", "key.compromise", "application.disable", "application.delete", "application.revoke-grant", "token.revoke-all",
		"client-key.remove",
	}
	(&clusterFixture{fixture: w, fleet: &fakeNodes{}, giver: &fakeKeyTransfer{}, operator: owner}).addMember(1)
	for i := range impact.All {
		a := &impact.All[i]
		want, ok := says[a.Name]
		if ok != a.HasPlan() {
			t.Errorf("%s is not in this test", a.Name)
		}
		if !ok || want.says == "" {
			continue
		}
		p, err := w.engine.PlanAction(ctx, callOf(owner.Subject), a.Name, want.target)
		if err != nil || !strings.Contains(effects(p), want.says) || p.Name == "" || strings.Contains(effects(p), "%!") {
			t.Errorf("%s: %v: %+v, want %q", a.Name, err, p, want.says)
			continue
		}
		if slices.Contains(outlived, a.Name) != strings.Contains(effects(p), "Message keys") {
			t.Errorf("%s and message keys: %s", a.Name, effects(p))
		}
		w.clock.Add(int64(time.Second))
		if err := w.engine.CheckPlan(ctx, callOf(owner.Subject), a.Action, p.Digest()); err != nil {
			t.Errorf("%s is another a second later: %v", a.Name, err)
		}
		if _, err := w.engine.PlanAction(ctx, callOf(bob.Subject), a.Name, want.target); !errors.Is(err, fault.Forbidden) && !rbac.UserMay([]entity.Role{entity.Developer}, a.Action) {
			t.Errorf("%s is told to who may not do it: %v", a.Name, err)
		}
	}
	if p, err := w.engine.PlanAction(ctx, callOf(owner.Subject), "key.suspend", version); err != nil || !strings.Contains(effects(p), w.app.Name+" used this version in the last 30 days: 3 calls") {
		t.Errorf("%v: %+v", err, p)
	}
}

// A plan stays valid when usage grows, but becomes stale when an application is added or the approval rules change.
func TestStalePlanIsRejected(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	ctx := t.Context()
	plan := func() *impact.Plan {
		p, err := a.engine.PlanAction(ctx, callOf(a.admin), "context.disable", "open")
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	seen := plan().Digest()
	check := func(action rbac.Action, digest string) error {
		return a.engine.CheckPlan(ctx, callOf(a.admin), action, digest)
	}
	if err := check(rbac.DisableContext, seen); err != nil {
		t.Fatal(err)
	}
	a.create(a.developer, iam.ApplicationSpec{Name: "late", Grants: fullGrants("open")})
	err := check(rbac.DisableContext, seen)
	if changed, ok := errors.AsType[*impact.PlanChangedError](err); !ok || !errors.Is(err, fault.Conflict) || changed.Plan.Digest() != plan().Digest() {
		t.Errorf("%v", err)
	}
	for name, digest := range map[string]string{"nothing": "", "no act": "a:b:c", "a bad target": "context.disable:%zz:c"} {
		if err := check(rbac.DisableContext, digest); !errors.Is(err, fault.Malformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := check(rbac.DeleteContext, plan().Digest()); !errors.Is(err, fault.Malformed) {
		t.Errorf("the plan of another act: %v", err)
	}
	if _, err := a.engine.PlanAction(ctx, callOf(a.admin), "incident.person", "x"); !errors.Is(err, fault.Malformed) {
		t.Errorf("an act with a plan of its own: %v", err)
	}
	if _, err := a.engine.PlanAction(ctx, callOf(a.admin), "context.disable", "elsewhere"); !errors.Is(err, fault.NotFound) {
		t.Errorf("no such context: %v", err)
	}
}

// Developers can disable their own applications but cannot see plans for other users' applications.
func TestPlansOfOwnApplications(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	others := a.create(a.admin, iam.ApplicationSpec{Name: "other", Grants: fullGrants("open")})
	plan := func(act, target string) error {
		_, err := a.engine.PlanAction(t.Context(), callOf(a.developer), act, target)
		return err
	}
	for act, more := range map[string]string{"application.disable": "", "application.revoke-grant": "/open"} {
		if err := plan(act, a.mine.ID+more); err != nil {
			t.Errorf("%s, their own: %v", act, err)
		}
		if err := plan(act, others.ID+more); !errors.Is(err, fault.Forbidden) {
			t.Errorf("%s, that of another: %v", act, err)
		}
	}
}

func TestPlanReportsAnIncompleteListOfCallers(t *testing.T) {
	t.Parallel()
	var found auditquery.NodeResult
	w := newFixture(t, func(c *engine.Config) {
		c.Trails = func(context.Context, *audit.Query, string, map[string]uint64) []auditquery.NodeResult {
			return []auditquery.NodeResult{{}, found}
		}
	})
	owner := w.userNamed("ann", entity.Owner)
	w.mustEncrypt("user-pii", "secret", "")
	version := w.store.View().Tenant(owner.Subject.Tenant).Context("user-pii").ActiveKey
	digests := map[string]bool{}
	for name, result := range map[string]auditquery.NodeResult{
		"complete": {}, "unreachable": {Problem: "unreachable"}, "busy": {Problem: auditquery.ProblemBusy},
		"timed out": {SearchResult: audit.SearchResult{Next: 7, Reached: time.Unix(1<<33, 0)}},
	} {
		found = result
		p, err := w.engine.PlanAction(t.Context(), callOf(owner.Subject), "key.suspend", version)
		if err != nil {
			t.Fatal(err)
		}
		if digests[p.Digest()] = true; strings.Contains(effects(p), "may be incomplete") == (name == "complete") || len(digests) > 1 {
			t.Errorf("%s: %d digests, effects:\n%s", name, len(digests), effects(p))
		}
	}
}
