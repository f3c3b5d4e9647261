package engine

import (
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// baseAction maps batch and stream actions to their single-message form. Message keys are covered by messageKeyActions.
var baseAction = map[rbac.Action]rbac.Action{
	rbac.EncryptBatch:  rbac.Encrypt,
	rbac.EncryptStream: rbac.Encrypt,
	rbac.DecryptBatch:  rbac.Decrypt,
	rbac.DecryptStream: rbac.Decrypt,
	rbac.RewrapBatch:   rbac.Rewrap,
}

// dataKeyActions encrypt a key that the node generates. A rewrap, by contrast, never counts as an encryption or a
// decryption, because its caller neither supplies nor sees plaintext.
var dataKeyActions = []rbac.Action{rbac.DataKey, rbac.DataKeyWrapped}

// policyOperations returns the values of the variable "operation" for which a policy's rule must hold, or nil if the
// policy does not apply to the action. A data key counts as an encryption only for a policy that lists
// crypto.encrypt, so that a rule for a whole class can still tell the two apart.
func policyOperations(p *directory.Policy, context string, action rbac.Action, class keys.Class) (names []string) {
	for _, a := range []rbac.Action{action, baseAction[action]} {
		if a != "" && p.AppliesTo(context, string(a), className(class)) {
			names = append(names, operationName(a))
		}
	}
	encrypt := string(rbac.Encrypt)
	if slices.Contains(dataKeyActions, action) && slices.Contains(p.Operations, encrypt) && p.AppliesTo(context, encrypt, "") {
		names = append(names, operationName(rbac.Encrypt))
	}
	return names
}

// scoped returns the policy as it applies to an action, or nil if it does not.
func (s *compiledPolicy) scoped(context string, action rbac.Action, class keys.Class) *compiledPolicy {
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
