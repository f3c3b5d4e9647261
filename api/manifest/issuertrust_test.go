package manifest

import (
	"fmt"
	"testing"

	"cryptoserve/api/wire"
)

func TestApplyRestoresNoReplacedIssuerKey(t *testing.T) {
	const (
		stolen = `{"keys": [{"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`
		fresh  = `{"keys": [{"kty": "OKP", "crv": "Ed25519", "x": "PUAXw-hDiVqStwqnTRt-vJyYLM8uxJaMwM1V8Sr0Zgw"}]}`
	)
	trusting := func(keys string) string {
		return fmt.Sprintf("issuers: [{name: k8s, issuer: k8s, audience: keys, jwks: %s}]", keys)
	}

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
