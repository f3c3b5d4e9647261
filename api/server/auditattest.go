package server

import (
	"net/http"
	"strings"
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

// parsesOnlyVersion3 reports whether a request for audit lines comes from the Go client of release 1.1.0, whose
// exports fail on any record field that it does not know. Later Go clients list the media type of the response in
// their Accept header. The Python SDK sends the same header as the released client, but does not parse the lines.
func parsesOnlyVersion3(r *http.Request) bool {
	agent := strings.ToLower(r.UserAgent())
	return r.Header.Get("Accept") == "application/json, application/problem+json" && agent != "" && !strings.Contains(agent, "python")
}
