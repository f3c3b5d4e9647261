package testbed

import (
	"crypto/rsa"
	"crypto/x509"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keywrap"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/usecase"
)

const (
	Adopter       = "user_0000000000000001"
	AdoptApprover = "user_0000000000000002"
)

// NewAdoptionNode returns a node whose only user is an operator and owner, and an application's call.
func NewAdoptionNode(t *testing.T, options ...func(*engine.Config)) (*enginetest.Node, func() *usecase.Call) {
	t.Helper()
	n := enginetest.New(t, options...)
	n.AddUser(entity.User{ID: Adopter, Name: "olga", Roles: []entity.Role{entity.Operator, entity.Owner}})
	app := n.CreateApplication(enginetest.TenantID, "signer", contexts.ContextSpec{Name: "signing"})
	return n, func() *usecase.Call {
		return CallOf(Subject(app))
	}
}

func AdoptSpec(label string) namedkeys.AdoptSpec {
	return namedkeys.AdoptSpec{
		Name: "ca", Context: "signing", Algorithm: "ECDSA-P256", Store: enginetest.StoreName, Label: label,
	}
}

func AdoptAs(t *testing.T, n *enginetest.Node, spec namedkeys.AdoptSpec) (namedkeys.Adoption, error) {
	t.Helper()
	return n.Engine.NamedKeys.AdoptKey(t.Context(), enginetest.UserCall(Adopter), spec)
}

func KeyName(name algs.Name, p keys.Protection) string {
	return p.String() + "-" + ContextName(name, 4)
}

func (w *Fixture) NewKey(name algs.Name, p keys.Protection) string {
	w.T.Helper()
	spec := namedkeys.KeySpec{Name: KeyName(name, p), Context: "user-pii", Algorithm: string(name), Protection: p}
	if _, err := w.Engine.NamedKeys.CreateKey(w.T.Context(), w.Owner(), spec); err != nil {
		w.T.Fatalf("%s: %v", spec.Name, err)
	}
	return spec.Name
}

// SlowToGenerate reports whether an algorithm is too slow to test. These differ from the tested ones only in size.
func SlowToGenerate(name algs.Name) bool {
	s := string(name)
	return strings.HasPrefix(s, "SLH-DSA") && name != algs.SLHDSASHA2128f && name != algs.SLHDSASHAKE128f ||
		strings.HasPrefix(s, "RSA") && !strings.HasSuffix(s, "2048")
}

// WrapFor wraps key with the import's public key, as a caller would.
func WrapFor(t testing.TB, i *keys.Import, key []byte) []byte {
	t.Helper()
	public, err := x509.ParsePKIXPublicKey(i.Public)
	if err != nil {
		t.Fatal(err)
	}
	wrapped, err := keywrap.Wrap(public.(*rsa.PublicKey), i.Hash, key)
	if err != nil {
		t.Fatal(err)
	}
	return wrapped
}
