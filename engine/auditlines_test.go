package engine_test

import (
	"bytes"
	"context"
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

// Reading a log in many requests produces a single audit record that covers everything read.
func TestReadingALogLeavesOneRecord(t *testing.T) {
	t.Parallel()
	var w *testbed.Fixture
	w = testbed.New(t, func(c *engine.Config) {
		c.Audit.Lines = func(ctx context.Context, node string, q audit.LinesQuery) ([]byte, bool, error) {
			lines, err := w.Audit.Lines(ctx, q)
			return lines, node == "node_1", err
		}
	})
	auditor, other := w.UserNamed("ann", entity.Auditor), w.UserNamed("ben", entity.Auditor)
	w.Frozen.Store(time.Now().UnixNano())
	read := func(c *usecase.Call, wish auditquery.LinesRequest, records int) {
		t.Helper()
		var receipt audit.Receipt
		wrote := w.Records(func() {
			call := testbed.CallOf(c.Subject)
			lines, err := w.Engine.Audit.AuditLines(t.Context(), call, wish)
			if err != nil || !bytes.HasPrefix(lines, []byte(`{"v":1,"seq":`)) {
				t.Errorf("AuditLines(%+v): got %q, %v, want version 1 records", wish, lines, err)
			}
			receipt = call.Receipt
		})
		if len(wrote) != records || receipt.Sequence == 0 {
			t.Errorf("%+v: %d records, want %d; receipt %s", wish, len(wrote), records, receipt)
		}
		for _, r := range wrote {
			if r.Action != "audit.search" || !strings.HasPrefix(r.Resource, "lines of node_1 from ") || r.Subject != c.Subject.ID {
				t.Errorf("the record says %+v", r)
			}
		}
	}
	all := auditquery.LinesRequest{Node: "node_1", Last: 5}
	read(auditor, all, 1)
	all.After = 3
	read(auditor, all, 0)
	read(other, all, 1)
	read(auditor, auditquery.LinesRequest{Node: "node_1", After: 3, Last: 6}, 1)
	read(auditor, auditquery.LinesRequest{Node: "node_1"}, 1)
	read(auditor, auditquery.LinesRequest{Node: "node_1", After: 3, Last: 6}, 0)
	w.Advance(time.Hour)
	read(auditor, all, 1)

	files := func(node string, records int) {
		t.Helper()
		if wrote := w.Records(func() {
			_, err := w.Engine.Audit.AuditFile(t.Context(), testbed.CallOf(auditor.Subject), node, "tile/0/000")
			w.Check(err)
		}); len(wrote) != records {
			t.Errorf("%d records about a file of %s, want %d", len(wrote), node, records)
		}
	}
	files("node_1", 1)
	files("node_1", 0)
	files("node_2", 1)

	for _, wrong := range []auditquery.LinesRequest{{Node: "node_2"}, {}, {Node: "node_1", After: 7, Last: 7}} {
		if _, err := w.Engine.Audit.AuditLines(t.Context(), testbed.CallOf(auditor.Subject), wrong); !errors.Is(err, fault.Malformed) {
			t.Errorf("AuditLines(%+v): got %v, want %v", wrong, err, fault.Malformed)
		}
	}
	developer := w.UserNamed("eve", entity.Developer)
	if _, err := w.Engine.Audit.AuditLines(t.Context(), testbed.CallOf(developer.Subject), all); !errors.Is(err, fault.Forbidden) {
		t.Errorf("a developer: %v", err)
	}
}

// A caller who loses permission while a log is being read receives none of it.
func TestInvariant04LinesLongerThanALease(t *testing.T) {
	t.Parallel()
	var during func()
	w := testbed.New(t, func(c *engine.Config) {
		c.Audit.Lines = func(context.Context, string, audit.LinesQuery) ([]byte, bool, error) {
			during()
			return []byte("secret"), true, nil
		}
	})
	auditor, owner := w.UserNamed("ann", entity.Auditor), w.UserNamed("ben", entity.Owner, entity.Operator)
	become := func(role entity.Role) {
		if _, err := w.Engine.Users.SetUserRoles(t.Context(), testbed.CallOf(owner.Subject), auditor.Subject.ID, []entity.Role{role}); err != nil {
			t.Error(err)
		}
	}
	for _, role := range []entity.Role{entity.Admin, entity.Developer} {
		during = func() { become(role) }
		if lines, err := w.Engine.Audit.AuditLines(t.Context(), testbed.CallOf(auditor.Subject), auditquery.LinesRequest{Node: "node_1"}); !errors.Is(err, fault.Forbidden) || lines != nil {
			t.Errorf("AuditLines as %v: got %q, %v, want no lines and forbidden", role, lines, err)
		}
		become(entity.Auditor)
	}
}
