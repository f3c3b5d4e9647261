package fault

import "fmt"

// NeedsVersion returns the Conflict for a feature that needs a cluster protocol version that is not finalized yet.
// feature ends in "require" or "requires". An alternative is another fix, such as "choose another name".
func NeedsVersion(op, feature string, version uint32, alternatives ...string) *Error {
	detail := fmt.Sprintf("%s cluster protocol version %d; ", feature, version)
	for _, alternative := range alternatives {
		detail += alternative + ", or "
	}
	return New(Conflict, op, detail+FinalizeAdvice(version))
}

// FinalizeAdvice says how to finalize a cluster protocol version. Use it where NeedsVersion does not fit.
func FinalizeAdvice(version uint32) string {
	return fmt.Sprintf("ask an operator to upgrade every node and run 'cryptoserve cluster finalise %d'", version)
}
