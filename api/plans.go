package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/julienschmidt/httprouter"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/danger"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/usecase"
)

// ActEngine says what acts would do, and refuses one whose plan has changed.
type ActEngine interface {
	PlanAct(ctx context.Context, call *usecase.Call, act, target string) (*danger.Plan, error)
	CheckPlan(ctx context.Context, call *usecase.Call, action rights.Action, seen string) error
}

func planRoutes(l Limits) []route {
	return []route{writeRoute(l, http.MethodPost, "/api/v1/plan", rights.PlanAct, withBody((*Server).planOperation))}
}

func (s *Server) planOperation(x *exchange, in *wire.ActRequest) error {
	return respondAs(x, wireActPlan)(s.config.Engine.PlanAct(x.r.Context(), &x.call, in.Act, in.Target))
}

func wireActPlan(p *danger.Plan) wire.ActPlan {
	out := wire.ActPlan{
		Act: p.Act, Target: p.Target, Name: p.Name, Level: int(p.Level), Effects: make([]string, 0, len(p.Effects)), Approvers: p.Approvers, Plan: p.Digest(),
	}
	for _, e := range p.Effects {
		out.Effects = append(out.Effects, e.Text)
	}
	return out
}

// checkPlan refuses a change whose caller has seen another plan than it has now. Without the header there is nothing to compare.
func (x *exchange) checkPlan() error {
	seen := x.r.Header[wire.PlanHeader]
	if len(seen) == 0 || x.r.Method == http.MethodGet || x.r.Method == http.MethodHead {
		return nil
	}
	if _, target, err := danger.ParseDigest(seen[0]); err == nil && len(x.params) > 0 && !slices.ContainsFunc(x.params, func(p httprouter.Param) bool {
		return target == p.Value || strings.HasPrefix(target, p.Value+"/")
	}) {
		return malformedField(wire.PlanHeader, "is of a plan for something else")
	}
	return x.server.config.Engine.CheckPlan(x.r.Context(), &x.call, x.route.action, seen[0])
}

// changedOperationPlan returns the current operation plan if err reports that the plan has changed.
func changedOperationPlan(err error) *wire.ActPlan {
	changed, ok := errors.AsType[*danger.Changed](err)
	if !ok {
		return nil
	}
	plan := wireActPlan(changed.Plan)
	return &plan
}
