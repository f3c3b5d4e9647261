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
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Reading a log in many requests produces a single audit record that covers everything read.
func TestReadingALogLeavesOneRecord(t *testing.T) {
	t.Parallel()
	var w *fixture
	w = newFixture(t, func(c *engine.Config) {
		c.Lines = func(ctx context.Context, node string, q audit.LinesQuery) ([]byte, bool, error) {
			lines, err := w.audit.Lines(ctx, q)
			return lines, node == "node_1", err
		}
	})
	auditor, other := w.userNamed("ann", entity.Auditor), w.userNamed("ben", entity.Auditor)
	w.frozen.Store(time.Now().UnixNano())
	read := func(c *usecase.Call, wish auditquery.LinesRequest, records int) {
		t.Helper()
		var receipt audit.Receipt
		wrote := w.records(func() {
			call := callOf(c.Subject)
			lines, err := w.engine.AuditLines(t.Context(), call, wish)
			if err != nil || !bytes.HasPrefix(lines, []byte(`{"v":1,"seq":`)) {
				t.Errorf("%+v: %q, %v", wish, lines, err)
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
	w.advance(time.Hour)
	read(auditor, all, 1)

	files := func(node string, records int) {
		t.Helper()
		if wrote := w.records(func() {
			_, err := w.engine.AuditFile(t.Context(), callOf(auditor.Subject), node, "tile/0/000")
			w.check(err)
		}); len(wrote) != records {
			t.Errorf("%d records about a file of %s, want %d", len(wrote), node, records)
		}
	}
	files("node_1", 1)
	files("node_1", 0)
	files("node_2", 1)

	for _, wrong := range []auditquery.LinesRequest{{Node: "node_2"}, {}, {Node: "node_1", After: 7, Last: 7}} {
		if _, err := w.engine.AuditLines(t.Context(), callOf(auditor.Subject), wrong); !errors.Is(err, fault.Malformed) {
			t.Errorf("%+v: %v", wrong, err)
		}
	}
	developer := w.userNamed("eve", entity.Developer)
	if _, err := w.engine.AuditLines(t.Context(), callOf(developer.Subject), all); !errors.Is(err, fault.Forbidden) {
		t.Errorf("a developer: %v", err)
	}
}

// A caller who loses permission while a log is being read receives none of it.
func TestInvariant04LinesLongerThanALease(t *testing.T) {
	t.Parallel()
	var during func()
	w := newFixture(t, func(c *engine.Config) {
		c.Lines = func(context.Context, string, audit.LinesQuery) ([]byte, bool, error) {
			during()
			return []byte("secret"), true, nil
		}
	})
	auditor, owner := w.userNamed("ann", entity.Auditor), w.userNamed("ben", entity.Owner, entity.Operator)
	become := func(role entity.Role) {
		if _, err := w.engine.SetUserRoles(t.Context(), callOf(owner.Subject), auditor.Subject.ID, []entity.Role{role}); err != nil {
			t.Error(err)
		}
	}
	for _, role := range []entity.Role{entity.Admin, entity.Developer} {
		during = func() { become(role) }
		if lines, err := w.engine.AuditLines(t.Context(), callOf(auditor.Subject), auditquery.LinesRequest{Node: "node_1"}); !errors.Is(err, fault.Forbidden) || lines != nil {
			t.Errorf("%v: %q, %v", role, lines, err)
		}
		become(entity.Auditor)
	}
}
