package entity

import (
	"fmt"
	"regexp"
	"slices"
	"unicode/utf8"

	"cryptoserve/engine/record/stamp"
)

// Policy is a CEL rule that a tenant's operations must satisfy; see package rules. Its name is unique in the tenant.
type Policy struct {
	Tenant      string `cbor:"1,keyasint"`
	Name        string `cbor:"2,keyasint"`
	Description string `cbor:"3,keyasint,omitempty"`
	Expression  string `cbor:"4,keyasint"` // true allows the operation
	// Message is returned to the caller on a violation. If it is empty, only the policy name is reported.
	Message string `cbor:"5,keyasint,omitempty"`
	// Enforcement selects whether a violation is rejected, allowed with a warning, or allowed and only audited.
	Enforcement Enforcement `cbor:"6,keyasint,omitempty"`
	// Contexts and Operations limit the policy's scope; empty means all. An operation is an action such as
	// crypto.encrypt, or a class of actions: "protect" (encrypt, sign, wrap) or "process" (decrypt, verify, unwrap).
	Contexts   []string `cbor:"7,keyasint,omitempty"`
	Operations []string `cbor:"8,keyasint,omitempty"`
	Status     Status   `cbor:"9,keyasint"`
	CreatedAt  int64    `cbor:"10,keyasint"`
	UpdatedAt  int64    `cbor:"11,keyasint"`
	// Editor is the ID of the subject whose update last changed the policy.
	Editor string `cbor:"57,keyasint,omitempty" since:"9"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"5"`
}

// Policy size limits.
const (
	ExpressionMax  = 4 << 10
	MessageMax     = 256
	policyScopeMax = 64
)

var policyName = regexp.MustCompile(`^[a-z][a-z0-9-]{0,63}$`)

// Validate returns an error for the first invalid field. It does not compile the expression.
func (p *Policy) Validate() error {
	switch {
	case p.Tenant == "":
		return fmt.Errorf("policy %q has no tenant", p.Name)
	case !policyName.MatchString(p.Name):
		return fmt.Errorf("policy name %q must start with a lowercase letter and contain at most 64 lowercase "+
			"letters, digits and hyphens", p.Name)
	case p.Expression == "" || len(p.Expression) > ExpressionMax:
		return fmt.Errorf("policy %s requires an expression of at most %d bytes", p.Name, ExpressionMax)
	case utf8.RuneCountInString(p.Message) > MessageMax || utf8.RuneCountInString(p.Description) > DescriptionMax:
		return fmt.Errorf("the message and description of policy %s must each be at most %d characters", p.Name, MessageMax)
	case p.Enforcement > EnforceWarn:
		return fmt.Errorf("policy %s has an unknown enforcement; use enforce, warn or none", p.Name)
	case len(p.Contexts) > policyScopeMax || len(p.Operations) > policyScopeMax:
		return fmt.Errorf("policy %s lists too many contexts or operations; the limit is %d of each", p.Name, policyScopeMax)
	case p.Status != Enabled && p.Status != Disabled:
		return fmt.Errorf("policy %s has an unknown status", p.Name)
	}
	for _, name := range p.Contexts {
		if !ValidContextName(name) {
			return fmt.Errorf("policy %s lists an invalid context name", p.Name)
		}
	}
	return nil
}

// AppliesTo reports whether the policy is enabled and covers an action of the given class (protect or process) in a
// context.
func (p *Policy) AppliesTo(context *Context, action, class string) bool {
	named := slices.Contains(p.Contexts, context.Name) || slices.Contains(p.Contexts, context.FirstName())
	return p.Status == Enabled && (len(p.Contexts) == 0 || named) &&
		(len(p.Operations) == 0 || slices.Contains(p.Operations, action) || slices.Contains(p.Operations, class))
}
