package state

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestAuditHoldsRefuse(t *testing.T) {
	with := func(edit func(*entity.AuditHold)) command.Command {
		return statetest.Changed(statetest.NewAuditHold("ten-a", "case-2"), func(c *command.SetAuditHold) { edit(&c.Hold) })
	}
	full := make([]command.Command, 0, entity.AuditHoldsMax-1) // world already has one
	for i := range cap(full) {
		full = append(full, statetest.NewAuditHold("ten-a", fmt.Sprint("full-", i)))
	}
	assertRejections(t, map[string]rejectionCase{
		"no name":          {with(func(h *entity.AuditHold) { h.Name = "" }), fault.Malformed, "not valid", nil},
		"no reason":        {with(func(h *entity.AuditHold) { h.Reason = "" }), fault.Malformed, "not valid", nil},
		"a long reason":    {with(func(h *entity.AuditHold) { h.Reason = strings.Repeat("x", entity.ReasonMax+1) }), fault.Malformed, "not valid", nil},
		"ends at once":     {with(func(h *entity.AuditHold) { h.To = h.From }), fault.Malformed, "not valid", nil},
		"ends before":      {with(func(h *entity.AuditHold) { h.To = h.From - 1 }), fault.Malformed, "not valid", nil},
		"begins too early": {with(func(h *entity.AuditHold) { h.From = -1 }), fault.Malformed, "not valid", nil},
		"an impossible id": {with(func(h *entity.AuditHold) { h.ID = "a\x00b" }), fault.Malformed, "not valid", nil},
		"unknown tenant":   {with(func(h *entity.AuditHold) { h.Tenant = "ten-z" }), fault.NotFound, "tenant does not exist", nil},
		"a used name":      {with(func(h *entity.AuditHold) { h.Name = statetest.HoldOne }), fault.Conflict, "take another name", nil},
		"a used id":        {with(func(h *entity.AuditHold) { h.ID = "hold-ten-b-" + statetest.HoldOne }), fault.Conflict, "take another name", nil},
		"one too many":     {with(func(*entity.AuditHold) {}), fault.Conflict, "100 holds", full},
		"of another":       {statetest.ByOwner(with(func(h *entity.AuditHold) { h.By = "usr-other" })), fault.Forbidden, "in the name of another", nil},
		"release: unknown": {command.ReleaseAuditHold{ID: "hold-9"}, fault.NotFound, "no such hold", nil},
	})
}

func TestReleasedHoldIsGone(t *testing.T) {
	db := world(t)
	mustApply(t, db, command.ReleaseAuditHold{ID: statetest.NewAuditHold("ten-a", statetest.HoldOne).Hold.ID}, statetest.NewAuditHold("ten-a", statetest.HoldOne))
	if n := len(NewView(db, 0).AuditHolds()); n != 2 {
		t.Errorf("%d holds", n)
	}
}
