package impact

import (
	"cmp"
	"strings"

	"cryptoserve/engine/record/entity"
)

// planRevokeOpaqueToken returns the effects of revoking an opaque token. target has the form APPLICATION/TOKEN.
func planRevokeOpaqueToken(f *Facts, target string) (*Plan, error) {
	application, id, _ := strings.Cut(target, "/")
	t := f.Tenant.OpaqueToken(application, id)
	if t == nil {
		return nil, notFound("token")
	}
	what := "the token and its child tokens"
	if t.Kind == entity.TokenSecretID {
		what = "the secret ID and all tokens obtained with it"
	}
	return newPlan(t.ID, effect("Every node immediately rejects %s. The other credentials of application %s remain "+
		"valid.", what, t.Application)), nil
}

// opaqueTokenEffects names the tokens and secret IDs that an operation revokes. It omits derived tokens, which
// change too often for a plan.
func (f *Facts) opaqueTokenEffects(a *entity.Application, unless string) []Effect {
	var names []string
	for t := range f.Tenant.OpaqueTokensIn(a.ID, entity.Span{}) {
		if !t.Kind.Derived() && t.ValidAt(f.Now.UnixMilli()) {
			names = append(names, cmp.Or(t.Name, t.ID))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []Effect{effect("This also revokes %s%s.",
		countAndList(names, "opaque token or secret ID", "opaque tokens or secret IDs"), unless)}
}
