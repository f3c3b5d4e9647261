package compliance_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/inventory"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/compliance"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/policies"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

func inventoryOf(w *testbed.Fixture, c *usecase.Call, after string) (cursors []string, list []inventory.Key) {
	w.T.Helper()
	all, err := w.Engine.Compliance.Inventory(w.T.Context(), c, usecase.Range{After: after})
	w.Check(err)
	for cursor, k := range all {
		cursors, list = append(cursors, cursor), append(list, k)
	}
	return cursors, list
}

func TestInventory(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	_, decryptLegacy := w.ImportDeployment(t)
	w.Check(decryptLegacy())
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general-2"}) // its name extends another
	w.NewContext(w.NewTenant("other"), contexts.ContextSpec{Name: "foreign"})
	used := w.MustEncrypt("general", "p", "").KeyID
	unused, named := w.Rotate("general").Version.ID, w.NewKey(algs.ECDSAP256, keys.HSM)
	w.Check(testbed.ErrorOf(w.Engine.NamedKeys.SetKeyDisabled(t.Context(), w.Owner(), named, true)))

	auditor := w.CallAs(entity.Auditor)
	cursors, list := inventoryOf(w, auditor, "")
	kinds := map[string]int{}
	for i, k := range list {
		kinds[k.Kind]++
		wrong := k.Name == "foreign" || k.Kind == inventory.KindAppliance && k.Tracked ||
			k.ID == used && (k.LastUse == 0 || k.Protects || !k.Processes) ||
			k.ID == unused && (k.LastUse != 0 || !k.Tracked || !k.Protects) ||
			k.Name == named && (k.Protection != keys.HSM || k.Runs() != algs.RunsHSM || k.State != keys.Suspended)
		if wrong {
			t.Errorf("got inventory entry %+v, want no foreign key, and tracking, use and state as set up above", k)
		}
		if rest, _ := inventoryOf(w, testbed.CallOf(auditor.Subject), cursors[i]); !slices.Equal(rest, cursors[i+1:]) {
			t.Errorf("after %s: got cursors %v, want %v", cursors[i], rest, cursors[i+1:])
		}
	}
	if len(kinds) != 5 || !slices.ContainsFunc(list, func(k inventory.Key) bool { return k.Count > 0 && k.LastUse != 0 }) {
		t.Errorf("kinds %v in %+v", kinds, list)
	}
	if !slices.ContainsFunc(list, func(k inventory.Key) bool { return strings.HasPrefix(k.Name, "node key") }) {
		t.Error("a standalone node's own key is missing")
	}
	own := kinds[inventory.KindAppliance]
	for role, want := range map[entity.Role]int{entity.Operator: own, entity.Viewer: len(list) - own} {
		if _, got := inventoryOf(w, w.CallAs(role), ""); len(got) != want {
			t.Errorf("a %s sees %d keys, want %d", role, len(got), want)
		}
	}
	if _, err := w.Engine.Compliance.Inventory(t.Context(), w.Owner(), usecase.Range{After: "x"}); !errors.Is(err, usecase.ErrCursor) {
		t.Errorf("an invalid cursor: %v", err)
	}
}

// fipsIssues returns "kind name" for each issue that an owner sees, sorted.
func fipsIssues(w *testbed.Fixture, q compliance.FIPSQuery) (names []string) {
	w.T.Helper()
	report, err := w.Engine.Compliance.CheckFIPS(w.T.Context(), w.Owner(), q)
	w.Check(err)
	for _, issue := range report.Issues {
		names = append(names, issue.Kind+" "+issue.Name)
	}
	slices.Sort(names)
	return names
}

// TestFIPSCheckMatchesEnforcement checks that the check lists exactly the contexts that a node in FIPS mode rejects.
func TestFIPSCheckMatchesEnforcement(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	var inContexts []string
	for _, row := range testbed.Writable() {
		inContexts = append(inContexts, testbed.ContextName(row.Name, 4))
		w.NewContext(w.Tenant, contexts.ContextSpec{Name: testbed.ContextName(row.Name, 4), Algorithm: row.Name})
	}
	w.App = w.NewApplication(w.Tenant, "all", inContexts...)
	for _, validatedOnly := range []bool{false, true} {
		strict, err := engine.New(engine.Config{
			HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, FIPS: algs.Enabled, ValidatedOnly: validatedOnly,
		})
		w.Check(err)
		defer strict.Close()
		var rejected []string
		for _, name := range inContexts {
			if _, err := strict.Encryption.Encrypt(t.Context(), w.Call(), &encryption.EncryptRequest{Context: name, Plaintext: []byte("p")}); err != nil {
				rejected = append(rejected, "context "+name)
			}
		}
		slices.Sort(rejected)
		if got := fipsIssues(w, compliance.FIPSQuery{ValidatedOnly: validatedOnly}); len(got) == 0 || !slices.Equal(got, rejected) {
			t.Errorf("validated only %v: the check lists %v, the node rejects %v", validatedOnly, got, rejected)
		}
		if report, err := strict.Compliance.CheckFIPS(t.Context(), w.Owner(), compliance.FIPSQuery{}); err != nil || len(report.Issues) != len(rejected) {
			t.Errorf("validated only %v: the node's own check returns %+v, %v", validatedOnly, report, err)
		}
		for _, name := range inContexts {
			detail, err := strict.Contexts.Context(t.Context(), w.Owner(), name)
			if want := slices.Contains(rejected, "context "+name); err != nil || (detail.Blocked != "") != want {
				t.Errorf("validated only %v, %s: got blocked %q, %v, want blocked = %t", validatedOnly, name, detail.Blocked, err, want)
			}
		}
		if got := strict.Compliance.BlockedByFIPS(); !maps.Equal(got, map[string]int{inventory.KindContext: len(rejected)}) {
			t.Errorf("validated only %v: blocked %v", validatedOnly, got)
		}
	}
	if got := w.Engine.Compliance.BlockedByFIPS(); got != nil {
		t.Errorf("blocked with FIPS disabled: %v", got)
	}
}

// A node in mode enabled cannot rewrap the data that it blocks, or move it to another key.
func TestFIPSCheckAdviceFitsTheMode(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "chacha", Algorithm: algs.ChaCha20Poly1305})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "choice", Allowed: []algs.Name{algs.AES256GCMSIV}})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "moved", Algorithm: algs.ChaCha20Poly1305})
	move := contexts.ContextChange{ContextSpec: contexts.ContextSpec{Algorithm: algs.AES256GCM}}
	w.Check(testbed.Second(w.Engine.Contexts.ChangeContext(t.Context(), w.Owner(), "moved", move)))
	w.NewKey(algs.X25519, keys.Host)
	w.FormerAccount(w.Tenant, "carol", entity.Viewer)

	for _, mode := range []algs.Mode{algs.Disabled, algs.Preferred, algs.Enabled} {
		report, err := nodeInMode(w, mode).Compliance.CheckFIPS(t.Context(), w.Owner(), compliance.FIPSQuery{})
		if err != nil || len(report.Issues) != 5 {
			t.Fatalf("mode %s: got %+v, %v, want 5 issues", mode, report, err)
		}
		for _, issue := range report.Issues {
			if want := mode == algs.Enabled; strings.Contains(issue.Fix, "preferred") != want {
				t.Errorf("mode %s, %s: got the fix %q, want a change of mode = %t", mode, issue.Name, issue.Fix, want)
			}
		}
	}
}

func TestFIPSCheck(t *testing.T) {
	testenv.HeavyUnderRace(t)
	t.Parallel()
	w := testbed.New(t)
	ctx := t.Context()
	expect := func(q compliance.FIPSQuery, want ...string) {
		t.Helper()
		if got := fipsIssues(w, q); !slices.Equal(got, want) {
			t.Errorf("issues %q, want %q", got, want)
		}
	}
	expect(compliance.FIPSQuery{})
	carol := w.FormerAccount(w.Tenant, "carol", entity.Operator)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "chacha", Algorithm: algs.ChaCha20Poly1305})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "choice", Allowed: []algs.Name{algs.AES256GCMSIV}})
	w.NewContext(w.NewTenant("other"), contexts.ContextSpec{Name: "foreign", Algorithm: algs.ChaCha20Poly1305})
	key := w.NewKey(algs.X25519, keys.Host)
	w.PutPolicy(policies.PolicySpec{Name: "pinned", Contexts: []string{"chacha"}, Expression: `algorithm.cipher == "ChaCha20"`})
	w.PutPolicy(policies.PolicySpec{Name: "strong", Expression: `algorithm.security_bits >= 128`})
	w.App = w.NewApplication(w.Tenant, "billing", "chacha", "choice")
	w.MustEncrypt("chacha", "p", "") // covered by the context's issue
	expect(compliance.FIPSQuery{}, "context chacha", "context choice", "key "+key, "policy pinned", "user carol")

	report, err := w.Engine.Compliance.CheckFIPS(ctx, w.SignedIn(carol), compliance.FIPSQuery{})
	w.Check(err)
	if text := fmt.Sprint(report); len(report.Issues) != 0 || len(report.Tenants) != 2 ||
		strings.Contains(text, "foreign") || strings.Contains(text, "chacha") {
		t.Errorf("an operator sees %s", text)
	}
	if report, err := w.Engine.Compliance.CheckFIPS(ctx, w.Owner(), compliance.FIPSQuery{}); err != nil || len(report.Tenants) != 0 {
		t.Errorf("an owner sees %+v, %v", report, err)
	}

	// The node tells the operator why the login fails, but not the caller.
	var log bytes.Buffer
	strict, err := engine.New(engine.Config{
		HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, FIPS: algs.Enabled, Log: slog.New(slog.NewTextHandler(&log, nil)),
	})
	w.Check(err)
	_, err = strict.Users.Login(ctx, testbed.CallFrom("192.0.2.1:1"), &users.LoginRequest{
		Tenant: w.Store.Node.View().Tenant(w.Tenant).Record().Name, Name: "carol", Password: []byte(testbed.GoodPassword), Session: testbed.RandomHash(),
	})
	strict.Close()
	if !errors.Is(err, fault.Unauthenticated) || !strings.Contains(log.String(), carol.ID) || !strings.Contains(log.String(), "FIPS mode") {
		t.Errorf("login: %v; log: %s", err, &log)
	}

	_, err = w.Engine.Encryption.Encrypt(ctx, w.Call(), &encryption.EncryptRequest{Context: "choice", Plaintext: []byte("p"), Algorithm: string(algs.AES256GCMSIV)})
	w.Check(err)
	w.DeletePolicy("pinned")
	for _, name := range []string{"chacha", "choice"} {
		_, err = w.Engine.Contexts.ChangeContext(ctx, w.Owner(), name, contexts.ContextChange{ContextSpec: contexts.ContextSpec{Algorithm: algs.AES256GCM}})
		w.Check(err)
	}
	w.Check(testbed.ErrorOf(w.Engine.NamedKeys.SetKeyDisabled(ctx, w.Owner(), key, true)))
	expect(compliance.FIPSQuery{}, "application billing", "context chacha", "user carol") // version 1 still decrypts
	w.Check(testbed.Second(w.Engine.KeyVersions.SetContextMinimum(ctx, w.Owner(), "chacha", 2)))
	expect(compliance.FIPSQuery{Since: w.Now().UnixMilli() + 1}, "user carol")
}

// TestFIPSCheckFindsBcrypt covers a password hash that the algorithm table does not list.
func TestFIPSCheckFindsBcrypt(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.App = w.NewApplication(w.Tenant, "shop")
	const hash = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"
	w.Check(testbed.ErrorOf(w.Engine.KeyOps.VerifyPassword(t.Context(), w.Call(), hash, []byte("U*U"))))
	report, err := w.Engine.Compliance.CheckFIPS(t.Context(), w.Owner(), compliance.FIPSQuery{})
	w.Check(err)
	if got := report.Issues; len(got) != 1 || got[0].Name != "shop" || !strings.Contains(got[0].Fix, "needs_rehash") {
		t.Errorf("got issues %+v, want one for shop whose fix mentions needs_rehash", got)
	}
}

// TestFIPSCheckFindsOlderVersion covers an unreadable version behind an active version that still decrypts.
func TestFIPSCheckFindsOlderVersion(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "moved", Algorithm: algs.ChaCha20Poly1305})
	change := contexts.ContextChange{ContextSpec: contexts.ContextSpec{Algorithm: algs.AES256CCM}}
	w.Check(testbed.ErrorOf(w.Engine.Contexts.ChangeContext(t.Context(), w.Owner(), "moved", change)))
	report, err := w.Engine.Compliance.CheckFIPS(t.Context(), w.Owner(), compliance.FIPSQuery{ValidatedOnly: true})
	w.Check(err)
	if got := report.Issues; len(got) != 2 || !strings.Contains(got[1].Problem, "decryption fails for version 1") {
		t.Errorf("got issues %+v, want 2, the second reporting that decryption fails for version 1", got)
	}
}
