package policyeval

import (
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// PolicyOperations returns the values of the variable "operation" for which a policy's rule must hold, or nil if the
// policy does not apply to the action.
//
// If a policy explicitly lists crypto.encrypt, generating a data key also counts as "encrypt". If the policy lists
// "protect" instead, the variable holds only the name of the data key operation, so the rule can treat data keys and
// encryptions differently.
func PolicyOperations(p *entity.Policy, context *entity.Context, action rbac.Action, class keys.Class) (names []string) {
	for _, a := range []rbac.Action{action, action.Base()} {
		if a != "" && p.AppliesTo(context, string(a), className(class)) {
			names = append(names, operationName(a))
		}
	}
	encrypt := string(rbac.Encrypt)
	if action.EncryptsDataKey() && slices.Contains(p.Operations, encrypt) && p.AppliesTo(context, encrypt, "") {
		names = append(names, operationName(rbac.Encrypt))
	}
	return names
}

// Scoped returns the policy with its operations field set for an action in a context, copying it if necessary. It
// returns nil if the policy does not apply to the action.
func (s *Compiled) Scoped(context *entity.Context, action rbac.Action, class keys.Class) *Compiled {
	names := PolicyOperations(s.Policy, context, action, class)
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
