package console

import (
	"slices"

	"cryptoserve/api/wire"
)

// destructionFields is the form of a destruction. Forcing also repeats one that is already scheduled.
func destructionFields(*request, string) ([]field, error) {
	force := forceField("it is still in use")
	force.Help = "Nothing then delays the erasure. A destruction that is already scheduled gets its original date back."
	return []field{reasonField(true), force}, nil
}

// destructionOutcome shows the warnings of a destruction that needs no approval. It ignores empty ones.
func destructionOutcome(approval *wire.Approval, warnings ...string) outcome {
	if approval != nil {
		return outcome{approval: approval}
	}
	return doneWithWarnings(slices.DeleteFunc(warnings, func(warning string) bool { return warning == "" }))
}
