package api_test

import (
	"context"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

func fixedHold() *directory.AuditHold {
	return &directory.AuditHold{ID: "hold_1", Tenant: "tenant-1", Name: "case-17", Reason: "r", From: newYear, To: newYear + 1000, By: "user_1", At: newYear}
}

func (s *standIn) AuditHolds(_ context.Context, c *usecase.Call, part usecase.Part) (usecase.List[*directory.AuditHold], error) {
	return listing(s, c, nil, part, []*directory.AuditHold{fixedHold()})
}

func (s *standIn) SetAuditHold(_ context.Context, c *usecase.Call, spec *auditquery.HoldSpec) (*directory.AuditHold, error) {
	return with(s, c, spec, fixedHold())
}

func (s *standIn) ReleaseAuditHold(_ context.Context, c *usecase.Call, ref string) error {
	_, err := with(s, c, ref, struct{}{})
	return err
}

func holdCases(*fixture) (map[string]useCase, map[string]map[int]fault.Kind) {
	held := wire.AuditHold{
		ID: "hold_1", Tenant: "tenant-1", Name: "case-17", Reason: "r", From: newYearText("00"), To: newYearText("01"), SetBy: "user_1", SetAt: newYearText("00"),
	}
	const holds = "/api/v1/audit/holds"
	return map[string]useCase{
			"listAuditHolds": {method: "GET", path: holds, status: 200, answer: wire.AuditHoldsResponse{Holds: []wire.AuditHold{held}}},
			"setAuditHold": {
				"POST", holds, wire.SetAuditHoldRequest{Name: "case-17", Reason: "r", From: newYearText("00"), To: newYearText("01")},
				&auditquery.HoldSpec{Name: "case-17", Reason: "r", From: time.UnixMilli(newYear).UTC(), To: time.UnixMilli(newYear + 1000).UTC()},
				201, holds + "/hold_1", held,
			},
			"releaseAuditHold": {"DELETE", holds + "/case-17", nil, "case-17", 200, "", struct{}{}},
		}, map[string]map[int]fault.Kind{
			"listAuditHolds": reading, "setAuditHold": changing, "releaseAuditHold": changingOne,
		}
}
