package server

import (
	"net/http"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
)

const auditHoldsPath = "/api/v1/audit/holds"

func auditHoldRoutes(l Limits) []route {
	return []route{
		listRoute(l, auditHoldsPath, rbac.ListAuditHolds, (*Server).listAuditHolds),
		writeRoute(l, http.MethodPost, auditHoldsPath, rbac.SetAuditHold, withBody((*Server).setAuditHold)),
		deleteRoute(l, auditHoldsPath+"/:hold", rbac.ReleaseAuditHold, (*Server).releaseAuditHold),
	}
}

func (s *Server) listAuditHolds(x *exchange) error {
	return respondList(x, "holds", s.config.Engine.Audit.AuditHolds, wireAuditHold)
}

func (s *Server) setAuditHold(x *exchange, in *wire.SetAuditHoldRequest) error {
	spec := auditquery.HoldSpec{Name: in.Name, Reason: in.Reason}
	var err error
	if spec.From, err = parseTime("from", in.From); err != nil {
		return err
	}
	if in.To != "" {
		if spec.To, err = parseTime("to", in.To); err != nil {
			return err
		}
	}
	h, err := s.config.Engine.Audit.SetAuditHold(x.r.Context(), &x.call, &spec)
	if err != nil {
		return err
	}
	x.setCreated(auditHoldsPath + "/" + h.ID)
	return x.respond(wireAuditHold(h))
}

func (s *Server) releaseAuditHold(x *exchange) error {
	return x.respondEmpty(s.config.Engine.Audit.ReleaseAuditHold(x.r.Context(), &x.call, x.params.ByName("hold")))
}

func wireAuditHold(h *entity.AuditHold) wire.AuditHold {
	return wire.AuditHold{
		ID: h.ID, Tenant: h.Tenant, Name: h.Name, Reason: h.Reason, From: formatUnixMilli(h.From),
		To: formatOptionalTime(h.To), SetBy: h.By, SetAt: formatUnixMilli(h.At),
	}
}
