package engine

import (
	"context"
	"crypto/fips140"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

// checkFIPS refuses algorithms that the FIPS mode does not allow. Go's FIPS mode restricts only its own module.
func (e *Engine) checkFIPS(row algs.Row, use algs.Use) error {
	if e.fips.Allows(row, use) {
		return nil
	}
	return fault.New(fault.AlgorithmNotApproved, "engine.fips", string(row.Name)+" is not a FIPS-approved algorithm, and FIPS mode is enabled")
}

// lookupAlgorithm returns the row of an algorithm that a request names to protect with, of one of the classes, if the
// FIPS mode allows it.
func (e *Engine) lookupAlgorithm(name string, classes ...algs.Class) (algs.Row, error) {
	row, ok := algs.Of(algs.Canonical(name), classes...)
	if !ok || row.ReadOnly {
		return algs.Row{}, &fault.Error{
			Kind: fault.Malformed, Op: "engine.algorithm", Detail: "the algorithm is not known here",
			Fields: []fault.Field{{Name: "algorithm", Detail: "GET /api/v1/algorithms lists what there is"}},
		}
	}
	return row, e.checkFIPS(row, algs.Protect)
}

// fipsWarnings returns the FIPS mode's warning about an allowed algorithm.
func (e *Engine) fipsWarnings(row algs.Row) []string {
	if w := e.fips.Warning(row); w != "" {
		return []string{w}
	}
	return nil
}

// AlgorithmInfo is a row of the table and what the node's FIPS mode makes of it.
type AlgorithmInfo struct {
	Row       algs.Row
	Protect   bool // may be used to protect here
	Process   bool
	Validated bool // computed by a frozen version of the module in its FIPS mode
	// Token means that keys of the algorithm can be made and used in the token.
	Token bool
}

// Algorithms lists every algorithm, in the table's order.
func (e *Engine) Algorithms(ctx context.Context, c *usecase.Call) ([]AlgorithmInfo, error) {
	r := c.Begin(rbac.ListAlgorithms)
	err := e.base.AuthorizeKeyless(ctx, c, rbac.ListAlgorithms)
	if err := e.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	status := e.fipsStatus()
	list := make([]AlgorithmInfo, 0, len(algs.Rows()))
	for _, row := range algs.Rows() {
		list = append(list, AlgorithmInfo{
			Row: row, Protect: !row.ReadOnly && e.fips.Allows(row, algs.Protect), Process: e.fips.Allows(row, algs.Process),
			Validated: row.Validated(status.ModuleEnabled, status.Module), Token: e.hsm.Supports(row.Name) == nil,
		})
	}
	return list, nil
}

// FIPSStatus describes the FIPS mode and the module behind it. An approved algorithm may run outside a validated module, and
// the other way round.
type FIPSStatus struct {
	Mode algs.Mode
	// Module is the version of the Go Cryptographic Module that the program was built with; "latest" is the source of the
	// toolchain, which no validation covers.
	Module string
	// ModuleEnabled means that the module runs in its FIPS mode: its self-tests have passed and its random generator is
	// the approved one.
	ModuleEnabled bool
	// Enforced means that the module itself refuses what is not approved (GODEBUG fips140=only).
	Enforced bool
	// Validated means that the module is a frozen version made for validation, in its FIPS mode. Whether its certificate
	// is valid today is for the list of the CMVP to say.
	Validated bool
	// Approved and Total count the algorithms; Outside are the approved ones that the module does not compute.
	Approved, Total int
	Outside         []algs.Name
}

// FIPS reports the FIPS mode and what is behind it.
func (e *Engine) FIPS(ctx context.Context, c *usecase.Call) (FIPSStatus, error) {
	r := c.Begin(rbac.ReadFIPS)
	err := e.base.AuthorizeKeyless(ctx, c, rbac.ReadFIPS)
	if err := e.base.Finish(c, &r, err); err != nil {
		return FIPSStatus{}, err
	}
	return e.fipsStatus(), nil
}

func (e *Engine) fipsStatus() FIPSStatus {
	s := FIPSStatus{
		Mode: e.fips, Module: fips140.Version(), ModuleEnabled: fips140.Enabled(), Enforced: fips140.Enforced(), Total: len(algs.Rows()),
	}
	s.Validated = s.ModuleEnabled && algs.FrozenModule(s.Module)
	for _, row := range algs.Rows() {
		if row.Approval == algs.NotApproved {
			continue
		}
		s.Approved++
		if row.Runs != algs.RunsModule {
			s.Outside = append(s.Outside, row.Name)
		}
	}
	return s
}
