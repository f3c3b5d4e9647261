package entity

import "cryptoserve/engine/record/keys"

// LookupWarning describes the effect of rotating a key for which ServesLookups is true.
const LookupWarning = "a rotation changes HMACs and convergent ciphertexts, so lookups that select no key version miss " +
	"the stored rows without an error; see operate/key-rotation.md#keys-that-serve-lookups"

// LookupRecords is the part of a tenant's state that ServesLookups reads.
type LookupRecords interface {
	Context(name string) *Context
	Usage(keyID string) *keys.Usage
}

// ServesLookups reports whether clients may find rows by the outputs of a version, which may be nil: it is convergent,
// or has computed a MAC. unflushed returns the usage that this node has not committed yet.
func ServesLookups(tenant LookupRecords, v *keys.Version, unflushed func(keyID string) keys.Usage) bool {
	if v == nil {
		return false
	}
	if c := tenant.Context(v.Context); v.TransitFormat && c != nil && c.Convergent() {
		return true
	}

	usage := tenant.Usage(v.ID)
	recorded := usage != nil && usage.MACs
	return recorded || unflushed(v.ID).MACs
}

// LookupWarnings returns the warning for the rotation of a version that serves lookups, and otherwise nil.
func LookupWarnings(tenant LookupRecords, v *keys.Version, unflushed func(keyID string) keys.Usage) []string {
	if !ServesLookups(tenant, v, unflushed) {
		return nil
	}
	return []string{"this key may serve lookups: " + LookupWarning}
}
