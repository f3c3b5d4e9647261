package engine

import (
	"slices"

	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// formOf maps an action to the operation that it is another form of. Message keys are covered by lentFor.
var formOf = map[rights.Action]rights.Action{
	rights.EncryptBatch:  rights.Encrypt,
	rights.EncryptStream: rights.Encrypt,
	rights.DecryptBatch:  rights.Decrypt,
	rights.DecryptStream: rights.Decrypt,
	rights.RewrapBatch:   rights.Rewrap,
}

// stepOf returns the operation that an action performs as one of its steps in a class, or "".
func stepOf(action rights.Action, class keys.Class) rights.Action {
	switch {
	case !slices.Contains([]rights.Action{rights.Rewrap, rights.RewrapBatch, rights.DataKey, rights.DataKeyWrapped}, action):
		return ""
	case class == keys.Process:
		return rights.Decrypt
	default:
		return rights.Encrypt
	}
}

// policyOperations returns the values of the variable "operation" for which a policy's rule must hold, or nil if the
// policy does not apply to the action. A step counts only for a policy that lists it, so that a rule for a whole class
// can still allow rewrapping while it denies decryption.
func policyOperations(p *directory.Policy, context string, action rights.Action, class keys.Class) (names []string) {
	for _, a := range []rights.Action{action, formOf[action]} {
		if a != "" && p.Concerns(context, string(a), className(class)) {
			names = append(names, operationName(a))
		}
	}
	if step := string(stepOf(action, class)); slices.Contains(p.Operations, step) && p.Concerns(context, step, "") {
		names = append(names, operationName(rights.Action(step)))
	}
	return names
}

// scoped returns the policy as it applies to an action, or nil if it does not.
func (s *compiledPolicy) scoped(context string, action rights.Action, class keys.Class) *compiledPolicy {
	names := policyOperations(s.Policy, context, action, class)
	switch {
	case len(names) == 0:
		return nil
	case len(names) == 1 && names[0] == operationName(action):
		return s
	}
	scoped := *s
	scoped.operations = names
	return &scoped
}
