package engine_test

import (
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// TestPermissionErrorDoesNotRevealExistence repeats a denied request after its context or key has been created. The
// error must name the caller and the requested object, and must not change.
func TestPermissionErrorDoesNotRevealExistence(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	owner := w.newUserSubject(w.tenant, "ow", entity.Owner)
	callers := []*rbac.Subject{subject(w.app), owner}
	denials := func() (list []string) {
		for _, s := range callers {
			_, inContext := w.engine.Encrypt(t.Context(), callOf(s), &engine.EncryptRequest{Context: "payroll"})
			_, withKey := w.engine.Sign(t.Context(), callOf(s), &engine.SignRequest{Key: "releases"})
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
	w.newContext(w.tenant, engine.ContextSpec{Name: "payroll"})
	spec := engine.KeySpec{Name: "releases", Context: "payroll", Algorithm: "Ed25519"}
	if _, err := w.engine.CreateKey(t.Context(), callOf(owner), spec); err != nil {
		t.Fatal(err)
	}
	for i, existing := range denials() {
		if existing != missing[i] {
			t.Errorf("the error reveals that the object exists:\nmissing:  %s\nexisting: %s", missing[i], existing)
		}
	}
}
