// Package fipsgate rejects the algorithms that the node's FIPS policy does not allow.
package fipsgate

import (
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
)

// Gate applies a FIPS policy.
type Gate struct{ Policy algs.Policy }

// Check rejects algorithms that the FIPS policy does not allow. The engine must check this itself, because Go's FIPS
// mode restricts only the Go Cryptographic Module.
func (g *Gate) Check(row algs.Row, use algs.Use) error {
	var problem string
	switch g.Policy.Check(row, use) {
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

// FindAlgorithm resolves an algorithm name from a request. The algorithm must belong to one of the classes.
func FindAlgorithm(name string, classes ...algs.Class) (algs.Row, error) {
	row, ok := algs.Of(algs.Canonical(name), classes...)
	if !ok || row.ReadOnly {
		return algs.Row{}, &fault.Error{
			Kind: fault.Malformed, Op: "engine.algorithm", Detail: "the algorithm is unknown or not supported for this operation",
			Fields: []fault.Field{{Name: "algorithm", Detail: "must be one of the algorithms listed by GET /api/v1/algorithms"}},
		}
	}
	return row, nil
}

// LookupAlgorithm is like FindAlgorithm, but the algorithm must also be allowed for protecting new data.
func (g *Gate) LookupAlgorithm(name string, classes ...algs.Class) (algs.Row, error) {
	row, err := FindAlgorithm(name, classes...)
	if err != nil {
		return row, err
	}
	return row, g.Check(row, algs.Protect)
}

// ProtectedBy returns the row that the FIPS policy applies to a named key with the given protection.
func ProtectedBy(row algs.Row, protection keys.Protection) algs.Row {
	if protection == keys.HSM {
		return row.InHSM()
	}
	return row
}

// UsedAs is like ProtectedBy for one use of the key. Signatures are verified on the host.
func UsedAs(row algs.Row, protection keys.Protection, use algs.Use) algs.Row {
	if row.Class == algs.ClassSignature && use == algs.Process {
		return row
	}
	return ProtectedBy(row, protection)
}

// Warnings returns the FIPS warning for an allowed algorithm, if any.
func (g *Gate) Warnings(row algs.Row) []string {
	if w := g.Policy.Warning(row); w != "" {
		return []string{w}
	}
	return nil
}

// WeaknessWarnings returns the warning about an input in which package strength has found a weakness, if any. Mode
// disabled does not warn.
func (g *Gate) WeaknessWarnings(input, weakness string) []string {
	if weakness == "" || g.Policy.Mode == algs.Disabled {
		return nil
	}
	return []string{input + " has " + weakness + ", which is not FIPS-approved"}
}
