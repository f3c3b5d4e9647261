package peers

import (
	"context"

	"cryptoserve/engine/service/compliance"
)

func (s *Service) handleFIPSReport(ctx context.Context, _ string, q compliance.FIPSQuery) (compliance.NodeFIPSReport, error) {
	e := s.engine.Load()
	if e == nil {
		return compliance.NodeFIPSReport{}, errStarting
	}
	return e.Compliance.LocalFIPSReport(ctx, q), nil
}

func (s *Service) handleFIPSSetting(context.Context, string, None) (string, error) {
	e := s.engine.Load()
	if e == nil {
		return "", errStarting
	}
	return e.Compliance.FIPSSetting(), nil
}

// FIPSReport asks another member what FIPS mode would break on it.
func (s *Service) FIPSReport(ctx context.Context, node string, q compliance.FIPSQuery) (compliance.NodeFIPSReport, error) {
	return callMember(ctx, s, methodFIPSReport, node, q)
}

// FIPSSetting asks another member for its FIPS configuration.
func (s *Service) FIPSSetting(ctx context.Context, node string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return callMember(ctx, s, methodFIPSSetting, node, None{})
}
