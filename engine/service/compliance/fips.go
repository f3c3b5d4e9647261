package compliance

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/usecase"
)

// AlgorithmInfo describes an algorithm and its availability on this node.
type AlgorithmInfo struct {
	Row       algs.Row
	Protect   bool // allowed for protecting new data
	Process   bool
	Validated bool // runs entirely in a validated module
	// Token reports whether the HSM can generate and use keys for the algorithm.
	Token bool
}

// Algorithms lists every algorithm, in the order of algs.Rows.
func (s *Service) Algorithms(ctx context.Context, c *usecase.Call) ([]AlgorithmInfo, error) {
	r := c.Begin(rbac.ListAlgorithms)
	err := s.base.AuthorizeKeyless(ctx, c, rbac.ListAlgorithms)
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	module := algs.RunningModule()
	list := make([]AlgorithmInfo, 0, len(algs.Rows()))
	for _, row := range algs.Rows() {
		list = append(list, AlgorithmInfo{
			Row: row, Protect: !row.ReadOnly && s.fips.Policy.Allows(row, algs.Protect), Process: s.fips.Policy.Allows(row, algs.Process),
			Validated: row.Validated(module), Token: s.hsmKeys.Supports(row.Name) == nil,
		})
	}
	return list, nil
}

// FIPSStatus describes the FIPS mode and the Go Cryptographic Module. Approval and validation are independent: an
// approved algorithm may run outside a validated module, and vice versa.
type FIPSStatus struct {
	Policy algs.Policy
	Module algs.Module
	// Approved is the number of FIPS-approved algorithms, and Total is the number of all algorithms. Outside lists the
	// approved algorithms and other uses of cryptography that do not run entirely in the Go Cryptographic Module.
	Approved, Total int
	Outside         []algs.Name
}

// FIPS returns this node's FIPS status.
func (s *Service) FIPS(ctx context.Context, c *usecase.Call) (FIPSStatus, error) {
	r := c.Begin(rbac.ReadFIPS)
	err := s.base.AuthorizeKeyless(ctx, c, rbac.ReadFIPS)
	if err := s.base.Finish(c, &r, err); err != nil {
		return FIPSStatus{}, err
	}
	return s.fipsStatus(), nil
}

func (s *Service) fipsStatus() FIPSStatus {
	status := FIPSStatus{Policy: s.fips.Policy, Module: algs.RunningModule(), Total: len(algs.Rows())}
	for _, row := range algs.Rows() {
		if row.Approval == algs.NotApproved {
			continue
		}
		status.Approved++
		if row.Runs != algs.RunsModule {
			status.Outside = append(status.Outside, row.Name)
		}
	}
	for _, row := range algs.Services() {
		status.Outside = append(status.Outside, row.Name)
	}
	return status
}
