package engine_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// fakeAuditLogs fakes the nodes' audit logs with a search function that the test supplies.
type fakeAuditLogs struct {
	search func(context.Context, *audit.Query) []auditquery.NodeResult
}

func (s *fakeAuditLogs) use(c *engine.Config) {
	c.Audit.Search = func(ctx context.Context, q *audit.Query, _ string, _ map[string]uint64) []auditquery.NodeResult {
		return s.search(ctx, q)
	}
	c.Audit.Usage = func(ctx context.Context, _ *audit.UsageQuery) []auditquery.NodeUsage {
		s.search(ctx, &audit.Query{})
		return nil
	}
}

// A search that outlasts the read lease is authorized against the permissions in effect when it finishes.
func TestInvariant04SearchLongerThanALease(t *testing.T) {
	t.Parallel()
	l, s := &testbed.FencedStore{Cut: testbed.Never, CaughtUp: testbed.Never}, &fakeAuditLogs{}
	w := testbed.New(t, s.use, func(c *engine.Config) { l.Store, c.Store = c.Store, l })
	auditor := w.UserNamed("ann", entity.Auditor, entity.Admin)
	s.search = func(context.Context, *audit.Query) []auditquery.NodeResult {
		l.Mu.Lock()
		defer l.Mu.Unlock()
		l.Cut, l.CaughtUp = len(l.Steps), len(l.Steps) // the lease expires and is renewed
		return nil
	}
	if _, err := w.Engine.Audit.SearchAudit(t.Context(), testbed.CallOf(auditor.Subject), &auditquery.SearchRequest{}); err != nil {
		t.Errorf("a long search: %v", err)
	}
	l.Reset()
	s.search = func(_ context.Context, q *audit.Query) []auditquery.NodeResult {
		if !q.Appliance {
			t.Error("an auditor does not see the appliance")
		}
		if _, err := w.Engine.Users.SetUserRoles(t.Context(), w.UserNamed("ben", entity.Owner, entity.Operator), auditor.Subject.ID, []entity.Role{entity.Admin}); err != nil {
			t.Error(err)
		}
		return nil
	}
	if _, err := w.Engine.Audit.SearchAudit(t.Context(), testbed.CallOf(auditor.Subject), &auditquery.SearchRequest{}); !errors.Is(err, fault.Forbidden) {
		t.Errorf("an auditor no more: %v", err)
	}
}

// A plan that takes longer than the read lease to compute is authorized against the permissions in effect when it
// finishes.
func TestInvariant04PlanLongerThanALease(t *testing.T) {
	t.Parallel()
	l, s := &testbed.FencedStore{Cut: testbed.Never, CaughtUp: testbed.Never}, &fakeAuditLogs{}
	w := testbed.New(t, s.use, func(c *engine.Config) { l.Store, c.Store = c.Store, l })
	admin := w.UserNamed("ann", entity.Admin)
	version := w.MustEncrypt("user-pii", "secret", "").KeyID
	plan := func() error {
		_, err := w.Engine.Confirmation.PlanAction(t.Context(), testbed.CallOf(admin.Subject), "key.suspend", version, nil)
		return err
	}
	s.search = func(context.Context, *audit.Query) []auditquery.NodeResult {
		l.Mu.Lock()
		defer l.Mu.Unlock()
		l.Cut, l.CaughtUp = len(l.Steps), len(l.Steps) // the lease expires and is renewed
		return nil
	}
	if err := plan(); err != nil {
		t.Errorf("a long search: %v", err)
	}
	l.Reset()
	s.search = func(context.Context, *audit.Query) []auditquery.NodeResult {
		if _, err := w.Engine.Users.SetUserRoles(t.Context(), w.UserNamed("ben", entity.Owner), admin.Subject.ID, []entity.Role{entity.Viewer}); err != nil {
			t.Error(err)
		}
		return nil
	}
	if err := plan(); !errors.Is(err, fault.Forbidden) {
		t.Errorf("an admin no more: %v", err)
	}
}

// Concurrent searches are limited to one per subject and two per node. The error explains the limit, and action plans
// omit data that would require a search.
func TestSearchesAreBounded(t *testing.T) {
	s := &fakeAuditLogs{}
	w := testbed.New(t, s.use)
	began, end := make(chan struct{}), make(chan struct{})
	var searched atomic.Int32
	s.search = func(ctx context.Context, _ *audit.Query) []auditquery.NodeResult {
		searched.Add(1)
		select {
		case began <- struct{}{}:
			<-end
		case <-ctx.Done():
		}
		return nil
	}
	used := w.MustEncrypt("user-pii", "secret", "").KeyID
	ann, ben, eve := w.UserNamed("ann", entity.Admin), w.UserNamed("ben", entity.Admin), w.UserNamed("eve", entity.Admin)
	search := func(ctx context.Context, c *usecase.Call) error {
		_, err := w.Engine.Audit.SearchAudit(ctx, testbed.CallOf(c.Subject), &auditquery.SearchRequest{})
		return err
	}
	var running sync.WaitGroup
	inBackground := func(c *usecase.Call) {
		running.Go(func() {
			if err := search(t.Context(), c); err != nil {
				t.Error(err)
			}
		})
	}
	refused := func(c *usecase.Call) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond) // a caller with a short deadline
		defer cancel()
		if err := search(ctx, c); !errors.Is(err, fault.RateLimited) {
			t.Errorf("got %v, want a refusal", err)
		}
	}
	inBackground(ann)
	<-began
	refused(ann)
	inBackground(ben)
	<-began
	refused(eve)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := w.Engine.Confirmation.PlanAction(ctx, testbed.CallOf(eve.Subject), "key.suspend", used, nil); err != nil || searched.Load() != 2 {
		t.Errorf("a plan: %v, after %d searches", err, searched.Load())
	}
	close(end)
	running.Wait()

	s.search = func(context.Context, *audit.Query) []auditquery.NodeResult {
		return []auditquery.NodeResult{{Node: "node-1", Problem: auditquery.ProblemBusy}, {Node: "node-2", Problem: auditquery.ProblemBusy}}
	}
	if err := search(t.Context(), ann); !errors.Is(err, fault.RateLimited) {
		t.Errorf("when no node has a place: %v", err)
	}
}

// A receipt must not match a different record that has the same sequence number in a rewritten log.
func TestReceiptOfAnotherRecord(t *testing.T) {
	t.Parallel()
	s := &fakeAuditLogs{}
	w := testbed.New(t, s.use)
	down := false
	s.search = func(ctx context.Context, q *audit.Query) []auditquery.NodeResult {
		found, err := w.Audit.Search(ctx, *q)
		if err != nil {
			t.Error(err)
		}
		if down {
			return []auditquery.NodeResult{{Node: "node_1", Problem: "it does not answer"}}
		}
		return []auditquery.NodeResult{{Node: "node_1", SearchResult: found}}
	}
	admin := w.UserNamed("ann", entity.Admin)
	if _, err := w.Engine.Audit.SearchAudit(t.Context(), admin, &auditquery.SearchRequest{}); err != nil {
		t.Fatal(err)
	}
	of := func(r audit.Receipt) *auditquery.SearchResult {
		t.Helper()
		answer, err := w.Engine.Audit.SearchAudit(t.Context(), testbed.CallOf(admin.Subject), &auditquery.SearchRequest{Receipt: r.String()})
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	receipt := admin.Receipt
	if a := of(receipt); len(a.Records) != 1 || a.Absent != "" {
		t.Errorf("its record: %+v", a)
	}
	receipt.Hash[0] ^= 1
	if a := of(receipt); len(a.Records) != 0 || a.Absent == "" {
		t.Errorf("another one: %+v", a)
	}
	down = true
	if a := of(receipt); a.Absent != "" || len(a.Missing) != 1 {
		t.Errorf("a node that does not answer: %+v", a)
	}
}

// Users see the changes that others made since their previous session started. This excludes their own changes and key
// usage, and is empty in the first session.
func TestChangesSinceLastSession(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := &fakeAuditLogs{}
	w := testbed.New(t, s.use)
	s.search = func(ctx context.Context, q *audit.Query) []auditquery.NodeResult {
		found, err := w.Audit.Search(ctx, *q)
		if err != nil {
			t.Error(err)
		}
		return []auditquery.NodeResult{{Node: "node_1", SearchResult: found}}
	}
	ann, ben := w.Account(w.Tenant, "ann", entity.Admin), w.UserNamed("ben", entity.Admin)
	signIn := func(address string) *usecase.Call {
		t.Helper()
		hash := testbed.RandomHash()
		if _, err := w.Engine.Users.Login(t.Context(), testbed.CallFrom(address), &users.LoginRequest{
			Tenant: "first", Name: "ann", Password: []byte(testbed.GoodPassword), Session: hash,
		}); err != nil {
			t.Fatal(err)
		}
		return testbed.CallOf(&rbac.Subject{Kind: rbac.KindUser, ID: ann.ID, Tenant: w.Tenant, Session: hash})
	}
	create := func(c *usecase.Call, name string) {
		t.Helper()
		if _, err := w.Engine.Contexts.CreateContext(t.Context(), testbed.CallOf(c.Subject), contexts.ContextSpec{Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	missed := func(c *usecase.Call) *auditquery.SearchResult {
		t.Helper()
		answer, err := w.Engine.Audit.SearchAudit(t.Context(), testbed.CallOf(c.Subject), &auditquery.SearchRequest{Missed: true})
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	create(ben, "before")
	first := signIn("192.0.2.1")
	if a := missed(first); len(a.Records) > 0 || !a.Since.IsZero() {
		t.Errorf("in the first session: %+v", a)
	}
	create(first, "own")
	create(ben, "missed")
	w.MustEncrypt("user-pii", "x", "")
	if a := missed(signIn("198.51.100.1")); len(a.Records) != 1 || a.Records[0].Context != "missed" && a.Records[0].Resource != "missed" || a.Since.IsZero() {
		t.Errorf("in the second session: %+v", a)
	}
}
