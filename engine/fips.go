package engine

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// checkFIPS rejects algorithms that the FIPS policy does not allow. The engine must check this itself, because Go's FIPS
// mode restricts only the Go Cryptographic Module.
func (e *Engine) checkFIPS(row algs.Row, use algs.Use) error {
	var problem string
	switch e.fips.Check(row, use) {
	case algs.Unrestricted:
		return nil
	case algs.ByMode:
		problem = " is not FIPS-approved and FIPS mode is enabled; "
	case algs.ByValidatedOnly:
		problem = " is not an approved service of the validated Go Cryptographic Module, and fips.validated_only is set; "
	case algs.ByGo:
		problem = " is not available while the node runs with GODEBUG=fips140=only; remove that setting, or "
	}
	fix := "use an approved algorithm"
	switch {
	case row.Name == algs.Streams.Name:
		fix = "encrypt the data in parts of at most 8 MiB, without streaming"
	case row.Name == algs.KeyWrap.Name:
		fix = "import the key with protection hsm"
	case row.Name == algs.SuppliedNonce.Name || row.Name == algs.UnusualGCM.Name:
		fix = "let the server generate the IV, and use a 16-byte tag"
	case row.Approval == algs.Approved:
		fix = "use an algorithm that 'cryptoserve algorithms' lists as running in the module"
	}
	return fault.New(fault.AlgorithmNotApproved, "engine.fips", row.Label()+problem+fix)
}

// findAlgorithm resolves an algorithm name from a request. The algorithm must belong to one of the classes.
func findAlgorithm(name string, classes ...algs.Class) (algs.Row, error) {
	row, ok := algs.Of(algs.Canonical(name), classes...)
	if !ok || row.ReadOnly {
		return algs.Row{}, &fault.Error{
			Kind: fault.Malformed, Op: "engine.algorithm", Detail: "the algorithm is unknown or not supported for this operation",
			Fields: []fault.Field{{Name: "algorithm", Detail: "must be one of the algorithms listed by GET /api/v1/algorithms"}},
		}
	}
	return row, nil
}

// lookupAlgorithm is like findAlgorithm, but the algorithm must also be allowed for protecting new data.
func (e *Engine) lookupAlgorithm(name string, classes ...algs.Class) (algs.Row, error) {
	row, err := findAlgorithm(name, classes...)
	if err != nil {
		return row, err
	}
	return row, e.checkFIPS(row, algs.Protect)
}

// protectedBy returns the row that the FIPS policy applies to a named key with the given protection.
func protectedBy(row algs.Row, protection keys.Protection) algs.Row {
	if protection == keys.HSM {
		return row.InHSM()
	}
	return row
}

// fipsWarnings returns the FIPS warning for an allowed algorithm, if any.
func (e *Engine) fipsWarnings(row algs.Row) []string {
	if w := e.fips.Warning(row); w != "" {
		return []string{w}
	}
	return nil
}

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
func (e *Engine) Algorithms(ctx context.Context, c *usecase.Call) ([]AlgorithmInfo, error) {
	r := c.Begin(rbac.ListAlgorithms)
	err := e.base.AuthorizeKeyless(ctx, c, rbac.ListAlgorithms)
	if err := e.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	module := algs.RunningModule()
	list := make([]AlgorithmInfo, 0, len(algs.Rows()))
	for _, row := range algs.Rows() {
		list = append(list, AlgorithmInfo{
			Row: row, Protect: !row.ReadOnly && e.fips.Allows(row, algs.Protect), Process: e.fips.Allows(row, algs.Process),
			Validated: row.Validated(module), Token: e.hsm.Supports(row.Name) == nil,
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
func (e *Engine) FIPS(ctx context.Context, c *usecase.Call) (FIPSStatus, error) {
	r := c.Begin(rbac.ReadFIPS)
	err := e.base.AuthorizeKeyless(ctx, c, rbac.ReadFIPS)
	if err := e.base.Finish(c, &r, err); err != nil {
		return FIPSStatus{}, err
	}
	return e.fipsStatus(), nil
}

func (e *Engine) fipsStatus() FIPSStatus {
	s := FIPSStatus{Policy: e.fips, Module: algs.RunningModule(), Total: len(algs.Rows())}
	for _, row := range algs.Rows() {
		if row.Approval == algs.NotApproved {
			continue
		}
		s.Approved++
		if row.Runs != algs.RunsModule {
			s.Outside = append(s.Outside, row.Name)
		}
	}
	for _, row := range algs.Services() {
		s.Outside = append(s.Outside, row.Name)
	}
	return s
}
