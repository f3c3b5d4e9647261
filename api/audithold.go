package api

import (
	"context"
	"net/http"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// HoldEngine keeps audit records past their time.
type HoldEngine interface {
	AuditHolds(ctx context.Context, call *usecase.Call, part usecase.Part) (usecase.List[*directory.AuditHold], error)
	SetAuditHold(ctx context.Context, call *usecase.Call, spec *auditquery.HoldSpec) (*directory.AuditHold, error)
	ReleaseAuditHold(ctx context.Context, call *usecase.Call, ref string) error
}

const holdsPath = "/api/v1/audit/holds"

func holdRoutes(l Limits) []route {
	return []route{
		listRow(l, holdsPath, rights.ListAuditHolds, (*Server).auditHolds),
		changing(l, http.MethodPost, holdsPath, rights.SetAuditHold, body((*Server).setAuditHold)),
		ending(l, holdsPath+"/:hold", rights.ReleaseAuditHold, (*Server).releaseAuditHold),
	}
}

func (s *Server) auditHolds(x *exchange) error {
	return answerList(x, "holds", s.config.Engine.AuditHolds, wireHold)
}

func (s *Server) setAuditHold(x *exchange, in *wire.SetAuditHoldRequest) error {
	spec := auditquery.HoldSpec{Name: in.Name, Reason: in.Reason}
	var err error
	if spec.From, err = timeOf("from", in.From); err != nil {
		return err
	}
	if in.To != "" {
		if spec.To, err = timeOf("to", in.To); err != nil {
			return err
		}
	}
	h, err := s.config.Engine.SetAuditHold(x.r.Context(), &x.call, &spec)
	if err != nil {
		return err
	}
	x.created(holdsPath + "/" + h.ID)
	return x.answer(wireHold(h))
}

func (s *Server) releaseAuditHold(x *exchange) error {
	return x.done(s.config.Engine.ReleaseAuditHold(x.r.Context(), &x.call, x.params.ByName("hold")))
}

func wireHold(h *directory.AuditHold) wire.AuditHold {
	return wire.AuditHold{
		ID: h.ID, Tenant: h.Tenant, Name: h.Name, Reason: h.Reason, From: milliseconds(h.From), To: orNever(h.To), SetBy: h.By, SetAt: milliseconds(h.At),
	}
}
