package entity

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"cryptoserve/engine/fault"
)

// BindingSpec describes a new workload binding.
type BindingSpec struct {
	Issuer  string // name of a trusted issuer
	Subject string
	Claims  []ClaimSpec
	// RoleRequired restricts the binding to logins that name its role. If it is nil, an overlap with a binding of
	// another application does.
	RoleRequired *bool
	Lifetime     LoginLifetime
}

// ClaimSpec requires a claim to have a value. Claim is the name of a top-level claim or, if it starts with a slash, a
// JSON Pointer (RFC 6901).
type ClaimSpec struct{ Claim, Value string }

var (
	jsonPointer   = regexp.MustCompile(`^(/([^~/]|~[01])+)+$`)
	escapePointer = strings.NewReplacer("~", "~0", "/", "~1")
)

// ClaimPointer returns the JSON Pointer that a binding stores for ClaimSpec.Claim.
func ClaimPointer(claim string) string {
	if strings.HasPrefix(claim, "/") {
		return claim
	}
	return "/" + escapePointer.Replace(claim)
}

// Conditions validates the specification and returns its claim conditions, sorted by pointer.
func (s *BindingSpec) Conditions() ([]ClaimCondition, error) {
	if err := cmp.Or(CheckWorkloadText("subject", s.Subject), s.Lifetime.check()); err != nil {
		return nil, err
	}
	// Requiring a separator keeps "repo:example/*" from being shortened to a prefix that also matches other owners.
	prefix, wildcard := strings.CutSuffix(s.Subject, "*")
	if strings.Contains(prefix, "*") || wildcard && !strings.HasSuffix(prefix, ":") && !strings.HasSuffix(prefix, "/") {
		return nil, fault.BadField("subject", "may contain * only at the end, directly after a colon or slash")
	}
	if len(s.Claims) > ClaimsMax {
		return nil, fault.BadField("claims", fmt.Sprintf("must have at most %d items", ClaimsMax))
	}
	var list []ClaimCondition
	for i, c := range s.Claims {
		place := fmt.Sprintf("claims[%d]", i)
		err := cmp.Or(CheckWorkloadText(place+".claim", c.Claim), CheckWorkloadText(place+".value", c.Value))
		if err != nil {
			return nil, err
		}
		pointer := ClaimPointer(c.Claim)
		switch {
		case !jsonPointer.MatchString(pointer):
			return nil, fault.BadField(place+".claim", "must be a claim name or a JSON Pointer, such as "+
				"/kubernetes.io/namespace")
		case slices.ContainsFunc(list, func(o ClaimCondition) bool { return o.Pointer == pointer }):
			return nil, fault.BadField(place+".claim", "is listed more than once")
		}
		list = append(list, ClaimCondition{Pointer: pointer, Value: c.Value})
	}
	slices.SortFunc(list, func(a, b ClaimCondition) int { return cmp.Compare(a.Pointer, b.Pointer) })
	return list, nil
}

// CheckWorkloadText validates an issuer identifier, audience, subject, claim name or claim value.
func CheckWorkloadText(field, text string) error {
	if text == "" {
		return fault.BadField(field, "must not be empty")
	}
	return CheckText(field, text, WorkloadTextMax)
}
