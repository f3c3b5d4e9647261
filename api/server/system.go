package server

import "cryptoserve/api/wire"

func (s *Server) listAlgorithms(x *exchange) error {
	list, err := s.config.Engine.Compliance.Algorithms(x.r.Context(), &x.call)
	if err != nil {
		return err
	}
	resp := wire.AlgorithmsResponse{Algorithms: make([]wire.Algorithm, 0, len(list))}
	for i := range list {
		info := &list[i]
		row := &info.Row
		resp.Algorithms = append(resp.Algorithms, wire.Algorithm{
			Name: string(row.Name), Class: row.Class.String(), KeyBits: int(row.KeyBits),
			SecurityBits: int(row.SecurityBits), QuantumSafe: row.QuantumSafe, Source: row.Source,
			ApprovedAlgorithm: row.Approval.String(), RunsIn: row.Runs.String(), ValidatedModule: info.Validated,
			TokenKeys: info.Token, Protect: info.Protect, Process: info.Process, MaxPlaintext: row.MaxPlaintext,
		})
	}
	return x.respond(resp)
}

func (s *Server) getFIPSStatus(x *exchange) error {
	status, err := s.config.Engine.Compliance.FIPS(x.r.Context(), &x.call)
	if err != nil {
		return err
	}
	resp := wire.FIPSResponse{
		Mode: status.Policy.Mode.String(), ValidatedOnly: status.Policy.ValidatedOnly,
		Module: status.Module.Version, ModuleSnapshot: status.Module.Snapshot, Certificate: status.Module.Certificate(),
		ModuleEnabled: status.Module.Enabled, TLSRestricted: status.Module.Enabled, ModuleEnforced: status.Module.Enforced,
		ValidatedModule: status.Module.Validated(), ApprovedAlgorithms: status.Approved,
		Algorithms: status.Total, OutsideModule: make([]string, 0, len(status.Outside)),
		Token: hsmValidationNotice,
	}
	for _, name := range status.Outside {
		resp.OutsideModule = append(resp.OutsideModule, string(name))
	}
	return x.respond(resp)
}

// hsmValidationNotice is reported in place of the HSM's FIPS validation status, which PKCS#11 does not expose.
const hsmValidationNotice = "the appliance cannot determine whether the HSM is FIPS-validated; check the vendor's " +
	"validation certificate and the HSM settings that it requires"
