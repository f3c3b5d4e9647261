package server

import (
	"time"

	"cryptoserve/api/wire"
)

func (s *Server) getAuditAttestation(x *exchange) error {
	var from, to time.Time
	if err := parseQuery(x.r.URL.RawQuery, &queryParams{times: map[string]*time.Time{"from": &from, "to": &to}}); err != nil {
		return err
	}
	text, record, err := s.config.Engine.Audit.AttestAudit(x.r.Context(), &x.call, from, to)
	if err != nil {
		return err
	}
	return x.respond(wire.AuditAttestation{Statement: string(text), Record: string(record)})
}
