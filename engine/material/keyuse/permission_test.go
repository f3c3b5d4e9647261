package keyuse_test

import (
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/namedkeys"
)

// TestPermissionErrorDoesNotRevealExistence repeats a denied request after its context or key has been created. The
// error must name the caller and the requested object, and must not change.
func TestPermissionErrorDoesNotRevealExistence(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	owner := w.NewUserSubject(w.Tenant, "ow", entity.Owner)
	callers := []*rbac.Subject{testbed.Subject(w.App), owner}
	denials := func() (list []string) {
		for _, s := range callers {
			_, inContext := w.Engine.Encryption.Encrypt(t.Context(), testbed.CallOf(s), &encryption.EncryptRequest{Context: "payroll"})
			_, withKey := w.Engine.KeyOps.Sign(t.Context(), testbed.CallOf(s), &keyops.SignRequest{Key: "releases"})
			for _, c := range []struct {
				err            error
				action, object string
			}{{inContext, "crypto.encrypt", `context "payroll"`}, {withKey, "crypto.sign", `key "releases"`}} {
				f, ok := errors.AsType[*fault.Error](c.err)
				if !ok || f.Kind != fault.Forbidden {
					t.Fatalf("%s by %s: got %v, want forbidden", c.action, s.ID, c.err)
				}
				for _, want := range []string{s.ID, c.action, c.object} {
					if !strings.Contains(f.Detail, want) {
						t.Errorf("%q does not name %s", f.Detail, want)
					}
				}
				list = append(list, c.err.Error())
			}
		}
		return list
	}

	missing := denials()
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "payroll"})
	spec := namedkeys.KeySpec{Name: "releases", Context: "payroll", Algorithm: "Ed25519"}
	if _, err := w.Engine.NamedKeys.CreateKey(t.Context(), testbed.CallOf(owner), spec); err != nil {
		t.Fatal(err)
	}
	for i, existing := range denials() {
		if existing != missing[i] {
			t.Errorf("the error reveals that the object exists:\nmissing:  %s\nexisting: %s", missing[i], existing)
		}
	}
}
