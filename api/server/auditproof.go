package server

import "cryptoserve/engine/access/rbac"

func auditProofRoutes(l Limits) []route {
	return []route{
		getRoute(l, "/api/v1/audit/proofs/:node/:sequence/:hash", rbac.ProveAudit, (*Server).getInclusionProof),
		getRoute(l, "/api/v1/audit/policy", rbac.ProveAudit, (*Server).getAuditPolicy),
		listRoute(l, "/api/v1/audit/files", rbac.SearchAudit, (*Server).getAuditFile),
	}
}

var textPlain = []string{"text/plain; charset=utf-8"}

// getInclusionProof returns the proof that a record is included in the audit log, in the c2sp.org/tlog-proof format.
// The URL path ends with the record's receipt, the value of an Audit-Receipt header.
func (s *Server) getInclusionProof(x *exchange) error {
	receipt := x.params.ByName("node") + "/" + x.params.ByName("sequence") + "/" + x.params.ByName("hash")
	proof, err := s.config.Engine.Audit.ProveRecord(x.r.Context(), &x.call, receipt)
	if err != nil {
		return err
	}
	x.contentType, x.out = textPlain, proof
	return nil
}

// getAuditPolicy returns the trust policy (c2sp.org/tlog-policy), which lists the keys that sign the audit logs.
func (s *Server) getAuditPolicy(x *exchange) error {
	policy, err := s.config.Engine.Audit.AuditPolicy(x.r.Context(), &x.call)
	if err != nil {
		return err
	}
	x.contentType, x.out = textPlain, policy
	return nil
}

// getAuditFile returns a signed checkpoint or a Merkle tree tile of a node's audit log (c2sp.org/tlog-tiles).
func (s *Server) getAuditFile(x *exchange) error {
	var node, path string
	if err := parseQuery(x.r.URL.RawQuery, &queryParams{texts: map[string]*string{"node": &node, "path": &path}}); err != nil {
		return err
	}
	file, err := s.config.Engine.Audit.AuditFile(x.r.Context(), &x.call, node, path)
	if err != nil {
		return err
	}
	x.contentType, x.out, x.outShared = applicationOctetStream, file, true // file may be cached; do not reuse it
	return nil
}
