package server

import (
	"net/http"
	"slices"
	"strings"

	"github.com/julienschmidt/httprouter"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/impact"
	"cryptoserve/engine/access/rbac"
)

func planRoutes(l Limits) []route {
	return []route{writeRoute(l, http.MethodPost, "/api/v1/plan", rbac.PlanAction, withBody((*Server).planOperation))}
}

func (s *Server) planOperation(x *exchange, in *wire.ActRequest) error {
	plan, err := s.config.Engine.Confirmation.PlanAction(x.r.Context(), &x.call, in.Act, in.Target, in.WaitDays)
	return respondAs(x, problem.OperationPlan)(plan, err)
}

var errPlanTarget = codec.InvalidField(wire.PlanHeader, "refers to a plan for a different target")

// checkPlan rejects a write whose effects have changed since the caller previewed them. The Act-Plan header carries the
// digest of that preview, which is called a plan. Requests without the header are not checked.
func (x *exchange) checkPlan() error {
	seen := x.r.Header[wire.PlanHeader]
	if len(seen) == 0 || x.r.Method == http.MethodGet || x.r.Method == http.MethodHead {
		return nil
	}
	if _, target, err := impact.ParseDigest(seen[0]); err == nil && len(x.params) > 0 &&
		!slices.ContainsFunc(x.params, func(p httprouter.Param) bool {
			return target == p.Value || strings.HasPrefix(target, p.Value+"/")
		}) {
		return errPlanTarget
	}
	return x.server.config.Engine.Confirmation.CheckPlan(x.r.Context(), &x.call, x.route.action, seen[0])
}
