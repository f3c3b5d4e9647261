package contexts_test

import (
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/service/contexts"
)

func TestEveryUnapprovedAlgorithmDrawsAWarning(t *testing.T) {
	for _, row := range testbed.Writable() {
		warnings := contexts.ApprovalWarnings(row.Name)
		if row.Approval == algs.Approved {
			if warnings != nil {
				t.Errorf("%s: got %q, want no warning", row.Name, warnings)
			}
		} else if len(warnings) != 1 || !strings.HasSuffix(warnings[0], " "+string(row.Instead)) {
			t.Errorf("%s: got %q, want a warning that names the alternative", row.Name, warnings)
		}
	}
}

func TestContextShowsWhatFIPSModeBlocks(t *testing.T) {
	t.Parallel()
	const unapproved, approved = algs.X25519MLKEM768AES256GCM, algs.P256MLKEM768AES256GCM
	w := testbed.New(t)
	layers := layersOf("health-records")
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "records", Algorithm: unapproved, Layers: layers})
	strict, err := engine.New(engine.Config{HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, FIPS: algs.Enabled})
	w.Check(err)
	defer strict.Close()

	expect := func(node *engine.Engine, blocked bool, recommended algs.Name, warnings int) {
		t.Helper()
		got, err := node.Contexts.Context(t.Context(), w.Owner(), "records")
		w.Check(err)
		if (got.Blocked != "") != blocked || got.Recommended != recommended || len(got.Warnings) != warnings {
			t.Errorf("got blocked %q, %s and the warnings %q, want blocked = %t, %s and %d warnings",
				got.Blocked, got.Recommended, got.Warnings, blocked, recommended, warnings)
		}
	}
	expect(w.Engine, false, approved, 0)
	expect(strict, true, approved, 0)

	change := contexts.ContextChange{ContextSpec: contexts.ContextSpec{Algorithm: approved, Layers: layers}}
	_, err = strict.Contexts.ChangeContext(t.Context(), w.Owner(), "records", change)
	w.Check(err)
	expect(w.Engine, false, approved, 0)
	expect(strict, false, approved, 1) // the first version is still blocked
}

func TestBlockedContextCanBeEdited(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	spec := contexts.ContextSpec{Name: "records", Algorithm: algs.ChaCha20Poly1305, Allowed: []algs.Name{algs.ChaCha20Poly1305}}
	w.NewContext(w.Tenant, spec)
	strict, err := engine.New(engine.Config{HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, FIPS: algs.Enabled})
	w.Check(err)
	defer strict.Close()

	change := contexts.ContextChange{ContextSpec: spec}
	change.Format = 3
	if _, err := strict.Contexts.ChangeContext(t.Context(), w.Owner(), "records", change); err == nil {
		t.Error("a key version was created with a blocked algorithm")
	}

	change.Format, change.Description = 0, "edited"
	_, err = strict.Contexts.ChangeContext(t.Context(), w.Owner(), "records", change)
	w.Check(err)
}
