package engine_test

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/policies"
)

// TestStoredTextReadsAsItIs submits the same strings to every description field that a caller can set.
func TestStoredTextReadsAsItIs(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx := t.Context()
	places := map[string]func(text string) error{
		"context": func(text string) error {
			_, err := w.Engine.Contexts.CreateContext(ctx, w.Owner(), contexts.ContextSpec{Name: "described-" + randomText(), Description: text})
			return err
		},
		"key": func(text string) error {
			_, err := w.Engine.NamedKeys.CreateKey(ctx, w.Owner(), namedkeys.KeySpec{
				Name: "described-" + randomText(), Context: "user-pii", Algorithm: string(algs.HMACSHA256), Description: text,
			})
			return err
		},
		"policy": func(text string) error {
			_, err := w.Engine.Policies.CreatePolicy(ctx, w.Owner(), policies.PolicySpec{
				Name: "described-" + randomText(), Expression: "true", Message: text, Enforcement: entity.EnforceWarn,
			})
			return err
		},
		"reason": func(text string) error {
			_, err := w.Engine.Tenants.ChangeSettings(ctx, w.Owner(), w.Settings(func(*entity.Settings) {}), text)
			return err
		},
	}
	for legacyContextKey, put := range places {
		for _, text := range []string{"", "Kundendaten für Zürich 😀", strings.Repeat("ü", 256)} {
			if err := put(text); err != nil {
				t.Errorf("%s: %.40q: got %v, want no error", legacyContextKey, text, err)
			}
		}
		for _, text := range []string{"a\x00b", "a\nb", "a\u202eb", "a\u2066b", " a", "a ", "a\u00a0", "K\ufffdse", strings.Repeat("ü", 513)} {
			if err := put(text); !errors.Is(err, fault.Malformed) {
				t.Errorf("%s: %.40q: got %v, want %v", legacyContextKey, text, err, fault.Malformed)
			}
		}
	}
}

// TestTextThatIsStoredStays updates another field of a context whose stored description would no longer pass validation.
func TestTextThatIsStoredStays(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	const old = "two\nlines "
	now := *w.Store.Node.View().Tenant(w.Tenant).Context("user-pii")
	now.Description, now.Revision = old, now.Revision+1
	if _, err := w.Store.Node.Propose(t.Context(), command.ChangeContext{Context: now}); err != nil {
		t.Fatal(err)
	}
	spec := contexts.ContextChange{ContextSpec: contexts.ContextSpec{Description: old, SelfService: true}, Revision: now.Revision}
	if _, err := w.Engine.Contexts.ChangeContext(t.Context(), w.Owner(), "user-pii", spec); err != nil {
		t.Errorf("with its old description: %v", err)
	}
	spec.Description, spec.Revision = "two\nother lines", now.Revision+1
	if _, err := w.Engine.Contexts.ChangeContext(t.Context(), w.Owner(), "user-pii", spec); !errors.Is(err, fault.Malformed) {
		t.Errorf("with another one of that kind: %v", err)
	}
}

func randomText() string { return strings.ToLower(rand.Text()) }
