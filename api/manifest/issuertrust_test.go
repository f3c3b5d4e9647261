package manifest

import (
	"fmt"
	"testing"

	"cryptoserve/api/wire"
)

const (
	stolen = `{"keys": [{"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`
	fresh  = `{"keys": [{"kty": "OKP", "crv": "Ed25519", "x": "PUAXw-hDiVqStwqnTRt-vJyYLM8uxJaMwM1V8Sr0Zgw"}]}`
)

func trusting(keys string) string {
	return fmt.Sprintf("issuers: [{name: k8s, issuer: k8s, audience: keys, jwks: %s}]", keys)
}

func TestApplyRestoresNoReplacedIssuerKey(t *testing.T) {
	n := newTenant(t)
	n.apply(trusting(stolen))
	n.apply(trusting(fresh))
	n.expectChanges(n.apply(trusting(stolen)), "update issuer k8s") // a manifest may undo its own change

	n.apply(trusting(fresh))
	outdated := n.plan(trusting(stolen))
	for _, keys := range []string{stolen, fresh} {
		_, err := n.owner.SetIssuerKeys(t.Context(), "k8s", wire.SetIssuerKeysRequest{JWKS: keys})
		n.Check(err)
	}

	if err := outdated.Apply(t.Context(), func(*Change) {}); !hasStatus(err, 409) {
		t.Errorf("a plan from before the replacement: got %v, want a conflict", err)
	}
	if held := n.plan(trusting(stolen)).Count(Held); held != 1 {
		t.Errorf("got %d held changes, want 1", held)
	}

	n.force(trusting(stolen))
	n.apply(trusting(fresh))
	n.expectChanges(n.apply(trusting(stolen)), "update issuer k8s") // forcing has cleared the mark
}

func TestApplyRestoresNoRemovedIssuer(t *testing.T) {
	for name, recreate := range map[string]bool{"removed": false, "created again": true} {
		t.Run(name, func(t *testing.T) {
			n := newTenant(t)
			create := func() {
				request := wire.CreateIssuerRequest{Name: "k8s", Issuer: "k8s", Audience: "keys", JWKS: fresh}
				n.Check(errorOf(n.owner.CreateIssuer(t.Context(), request)))
			}

			outdated := n.plan(trusting(stolen))
			create()
			if recreate {
				outdated = n.plan(trusting(stolen))
			}
			n.apply(trusting(stolen))

			n.Check(n.owner.DeleteIssuer(t.Context(), "k8s"))
			if recreate {
				create()
			}
			withdrawn := encode(n.export().Issuers)

			if err := outdated.Apply(t.Context(), func(*Change) {}); !hasStatus(err, 409) {
				t.Errorf("a plan from before the removal: got %v, want a conflict", err)
			}
			plan := n.apply(trusting(stolen) + "\napplications: [{name: shop, bindings: [{issuer: k8s, subject: shop}]}]")
			if plan.Count(Held) == 0 || encode(n.export().Issuers) != withdrawn {
				t.Errorf("got %s, want the issuer held back", encode(plan))
			}

			n.force(trusting(stolen))
			if plan := n.apply(trusting(fresh)); plan.Count(Done) != 1 {
				t.Errorf("after forcing: got %s, want the keys changed", encode(plan))
			}
		})
	}
}
