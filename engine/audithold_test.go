package engine_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/usecase"
)

func november(day int) time.Time { return time.Date(2026, 11, day, 0, 0, 0, 0, time.UTC) }

// holdOn returns the name of the legal hold covering a segment that spans the given days, or "" if there is none.
func holdOn(w *testbed.Fixture, from, to int) string {
	w.T.Helper()
	h, err := w.Engine.Audit.HoldOn(&audit.Span{From: november(from), To: november(to)})
	if err != nil {
		w.T.Fatal(err)
	}
	if h == nil {
		return ""
	}
	return h.Name
}

func TestHoldCoversOnlyItsPeriod(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	auditor, ctx := w.UserNamed("ann", entity.Auditor), t.Context()
	for _, spec := range []auditquery.HoldSpec{
		{Name: "case-1", Reason: "a court asked", From: november(5), To: november(10)},
		{Name: "case-2", Reason: "it goes on", From: november(20)},
	} {
		if _, err := w.Engine.Audit.SetAuditHold(ctx, auditor, &spec); err != nil {
			t.Fatal(err)
		}
	}
	if r := w.Audit.Last.Load(); r.Action != "audit.hold-set" || r.Resource != "case-2 from 2026-11-20T00:00:00Z on" {
		t.Errorf("the record is about %q", r.Resource)
	}
	for span, want := range map[[2]int]string{
		{1, 4}: "", {1, 5}: "case-1", {6, 7}: "case-1", {9, 15}: "case-1", {10, 15}: "", {15, 20}: "case-2", {29, 30}: "case-2",
	} {
		if got := holdOn(w, span[0], span[1]); got != want {
			t.Errorf("records of days %v are kept by %q, want %q", span, got, want)
		}
	}
	if err := w.Engine.Audit.ReleaseAuditHold(ctx, auditor, "case-1"); err != nil {
		t.Fatal(err)
	}
	if r := w.Audit.Last.Load(); r.Action != "audit.hold-release" || !strings.HasPrefix(r.Resource, "case-1 from 2026-11-05") {
		t.Errorf("the record is about %q", r.Resource)
	}
	if got := holdOn(w, 6, 7); got != "" {
		t.Errorf("after its release %s keeps them", got)
	}
}

// A partitioned node must not delete segments, because it may have missed a new legal hold.
func TestNodeThatMayNotKnowHoldsRemovesNothing(t *testing.T) {
	t.Parallel()
	l := &testbed.FencedStore{Cut: testbed.Never, CaughtUp: testbed.Never}
	w := testbed.New(t, func(c *engine.Config) { l.Store, c.Store = c.Store, l })
	if got := holdOn(w, 1, 2); got != "" {
		t.Fatalf("%s keeps them", got)
	}
	l.Reset()
	if _, err := w.Engine.Audit.HoldOn(new(audit.Span)); err != nil {
		t.Fatal(err)
	}
	for n := 1; n <= l.Checks; n++ {
		l.Reset()
		l.RunsOut = n
		if _, err := w.Engine.Audit.HoldOn(new(audit.Span)); !errors.Is(err, fault.StaleReplica) {
			t.Errorf("the lease ran out at check %d: %v", n, err)
		}
	}
}

func TestHoldsOfOtherTenants(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx := t.Context()
	auditor, operator, owner := w.UserNamed("ann", entity.Auditor), w.UserNamed("ben", entity.Operator), w.UserNamed("cat", entity.Owner)
	home := w.Tenant
	w.Tenant = w.NewTenant("other")
	theirs := w.UserNamed("dan", entity.Owner)
	w.Tenant = home
	held, err := w.Engine.Audit.SetAuditHold(ctx, theirs, &auditquery.HoldSpec{Name: "case-1", Reason: "theirs", From: november(1)})
	if err != nil {
		t.Fatal(err)
	}
	for who, c := range map[string]struct {
		call *usecase.Call
		sees int
	}{"auditor": {auditor, 1}, "operator": {operator, 1}, "owner": {owner, 0}, "their owner": {theirs, 1}} {
		list, err := w.Engine.Audit.AuditHolds(ctx, c.call, usecase.Range{})
		if err != nil {
			t.Fatal(err)
		}
		n := 0
		for range list {
			n++
		}
		if n != c.sees {
			t.Errorf("%s sees %d holds", who, n)
		}
	}
	testbed.WantError(t, w.Engine.Audit.ReleaseAuditHold(ctx, owner, held.ID), fault.NotFound, "hold not found")
	testbed.WantError(t, w.Engine.Audit.ReleaseAuditHold(ctx, auditor, held.Name), fault.NotFound, "hold not found") // names are not unique
	if err := w.Engine.Audit.ReleaseAuditHold(ctx, operator, held.ID); !errors.Is(err, fault.Forbidden) {
		t.Errorf("an operator releases a hold: %v", err)
	}
	if err := w.Engine.Audit.ReleaseAuditHold(ctx, auditor, held.ID); err != nil {
		t.Errorf("an auditor cannot release it: %v", err)
	}
}

func TestHoldsRefuse(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	auditor := w.UserNamed("ann", entity.Auditor)
	_, err := w.Engine.Audit.SetAuditHold(t.Context(), auditor, &auditquery.HoldSpec{Name: "a", Reason: "r"})
	testbed.WantBadField(t, err, "from")
	for says, spec := range map[string]auditquery.HoldSpec{
		"reason":              {Name: "a", From: november(1)},
		"lowercase":           {Name: "A case", Reason: "r", From: november(1)},
		"end after it starts": {Name: "a", Reason: "r", From: november(2), To: november(1)},
		"control character":   {Name: "a", Reason: "a\nb", From: november(1)},
	} {
		_, err := w.Engine.Audit.SetAuditHold(t.Context(), auditor, &spec)
		testbed.WantError(t, err, fault.Malformed, says)
	}
}
