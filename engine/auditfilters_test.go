package engine_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// searchableFixture returns a fixture whose searches read its own audit log.
func searchableFixture(t *testing.T) *fixture {
	logs := &fakeAuditLogs{}
	w := newFixture(t, logs.use)
	logs.search = func(ctx context.Context, q *audit.Query) []auditquery.NodeResult {
		found, err := w.audit.Search(context.WithoutCancel(ctx), *q)
		if err != nil {
			t.Error(err)
		}
		return []auditquery.NodeResult{{Node: "node_1", SearchResult: found}}
	}
	return w
}

// actionsFound returns the actions of the successful records that match q, oldest first.
func (w *fixture) actionsFound(c *usecase.Call, q audit.Query) (actions []string) {
	w.t.Helper()
	q.Result = audit.Success.String()
	found, err := w.engine.SearchAudit(w.t.Context(), c, &auditquery.SearchRequest{Query: q})
	if err != nil {
		w.t.Fatal(err)
	}
	for _, r := range slices.Backward(found.Records) {
		actions = append(actions, r.Action)
	}
	return actions
}

func TestSearchResolvesNames(t *testing.T) {
	t.Parallel()
	w, ctx := searchableFixture(t), t.Context()
	ok := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	owner, first := w.userNamed("olga", entity.Owner), w.userNamed("ann", entity.Admin)
	ok(w.engine.CreateContext(ctx, first, engine.ContextSpec{Name: "cards"}))
	ok(nil, w.engine.DeleteUser(ctx, owner, first.Subject.ID))
	idle := w.userNamed("ida", entity.Viewer).Subject.ID
	ok(nil, w.engine.DeleteUser(ctx, owner, idle))
	second := w.userNamed("ann", entity.Admin)
	key, err := w.engine.CreateKey(ctx, second, engine.KeySpec{Name: "signer", Context: "cards", Algorithm: "Ed25519"})
	ok(nil, err)
	ok(w.engine.SuspendVersion(ctx, owner, key.Versions[0].ID, "test"))
	for _, c := range []struct {
		q    audit.Query
		want []string
	}{
		{audit.Query{Subject: "ann"}, []string{"context.create", "key.create"}},
		{audit.Query{Subject: first.Subject.ID}, []string{"context.create"}},
		{audit.Query{Context: "cards"}, []string{"context.create", "key.create", "key.suspend"}},
		{audit.Query{KeyID: "signer"}, []string{"key.create", "key.suspend"}},
		{audit.Query{Subject: "ann", Action: "key.destroy"}, nil},
		{audit.Query{Subject: "ida"}, nil},
		{audit.Query{Subject: idle}, nil},
	} {
		if got := w.actionsFound(owner, c.q); !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %v, want %v", c.q, got, c.want)
		}
	}
}

func TestSearchRejectsFiltersThatCannotMatch(t *testing.T) {
	t.Parallel()
	w := searchableFixture(t)
	auditor := w.userNamed("ann", entity.Auditor)
	w.tenant = w.newTenant("other")
	w.newContext(w.tenant, engine.ContextSpec{Name: "theirs"})
	them := w.userNamed("ben", entity.Owner)
	for _, c := range []struct {
		field string
		req   auditquery.SearchRequest
	}{
		{"subject", auditquery.SearchRequest{Query: audit.Query{Subject: "nobody"}}},
		{"subject", auditquery.SearchRequest{Query: audit.Query{Subject: "ben"}}},
		{"subject", auditquery.SearchRequest{Query: audit.Query{Subject: them.Subject.ID}}},
		{"context", auditquery.SearchRequest{Query: audit.Query{Context: "theirs"}}},
		{"key_id", auditquery.SearchRequest{Query: audit.Query{KeyID: "key_theirs_0123456789abcdef"}}},
		{"action", auditquery.SearchRequest{Query: audit.Query{Action: "decrypt"}}},
		{"action", auditquery.SearchRequest{Query: audit.Query{Action: "crypto.decrypt"}, Changes: true}},
		{"result", auditquery.SearchRequest{Query: audit.Query{Result: "refused"}}},
		{"code", auditquery.SearchRequest{Query: audit.Query{Code: "403"}}},
		{"code", auditquery.SearchRequest{Query: audit.Query{Code: "forbidden", Result: "started"}}},
		{"to", auditquery.SearchRequest{Query: audit.Query{From: time.Unix(2, 0), To: time.Unix(1, 0)}}},
	} {
		_, err := w.engine.SearchAudit(t.Context(), auditor, &c.req)
		wantError(t, err, fault.Malformed, c.field)
	}
}

// A tenant sees what operators and auditors of another tenant do to it, and they do not see those records twice.
func TestTenantSeesOperationsFromOutside(t *testing.T) {
	t.Parallel()
	w, ctx := searchableFixture(t), t.Context()
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	outsider := w.userNamed("ann", entity.Operator, entity.Auditor)
	tenant, _, err := w.engine.CreateTenant(ctx, outsider, "other", iam.OwnerInvitation{Hash: randomHash()})
	ok(err)
	w.tenant = tenant.ID
	owner := w.userNamed("ben", entity.Owner)
	hold, err := w.engine.SetAuditHold(ctx, owner, &auditquery.HoldSpec{Name: "case-1", Reason: "r", From: november(1)})
	ok(err)
	ok(w.engine.ReleaseAuditHold(ctx, outsider, hold.ID))
	if r := w.audit.last.Load(); r.Resource != hold.ID {
		t.Errorf("the auditor's tenant learns the hold's name: %q", r.Resource)
	}
	_, err = w.engine.SetTenantStatus(ctx, outsider, "other", entity.Disabled)
	ok(err)
	_, _, err = w.engine.DeleteTenant(ctx, outsider, "other", iam.TenantDeletion{})
	ok(err)
	_, err = w.engine.RestoreTenant(ctx, outsider, "other")
	ok(err)
	_, err = w.engine.SetTenantStatus(ctx, outsider, "other", entity.Enabled)
	ok(err)
	want := []string{"tenant.create", "audit.hold-release", "tenant.disable", "tenant.delete", "tenant.delete-cancel", "tenant.enable"}
	for _, reader := range []*usecase.Call{owner, outsider} {
		if got := w.actionsFound(reader, audit.Query{Subject: outsider.Subject.ID, Actions: want}); !slices.Equal(got, want) {
			t.Errorf("%s sees %v, want %v", reader.Subject.ID, got, want)
		}
	}
}

// wantCopy checks that a tenant's log has one successful record of an action by a user of another tenant.
func (w *fixture) wantCopy(tenant, action string) {
	w.t.Helper()
	found, err := w.audit.Search(w.t.Context(), audit.Query{Tenant: tenant, Action: action, Result: "success", Limit: 10})
	if err != nil || len(found.Records) != 1 || found.Records[0].Kind != audit.ExternalUserKind {
		w.t.Errorf("records of %s: %+v, %v", action, found.Records, err)
	}
}

func TestEveryTenantSeesARestore(t *testing.T) {
	t.Parallel()
	targets, path := newTargets(t)
	k := newBackupFixture(t, targets, path)
	other := k.newTenant("other")
	if _, err := k.restore(k.create(targets[0].Name).Backup, fleet.RestoreSpec{Force: true}); err != nil {
		t.Fatal(err)
	}
	k.wantCopy(other, "backup.restore")
}
