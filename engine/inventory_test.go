package engine_test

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
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/inventory"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

func (w *fixture) inventory(c *usecase.Call, after string) (cursors []string, list []inventory.Key) {
	w.t.Helper()
	all, err := w.engine.Inventory(w.t.Context(), c, usecase.Range{After: after})
	w.check(err)
	for cursor, k := range all {
		cursors, list = append(cursors, cursor), append(list, k)
	}
	return cursors, list
}

func TestInventory(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	_, decryptLegacy := w.importDeployment(t)
	w.check(decryptLegacy())
	w.newContext(w.tenant, engine.ContextSpec{Name: "general-2"}) // its name extends another
	w.newContext(w.newTenant("other"), engine.ContextSpec{Name: "foreign"})
	used := w.mustEncrypt("general", "p", "").KeyID
	unused, named := w.rotate("general").Version.ID, w.newKey(algs.ECDSAP256, keys.HSM)
	w.check(errorOf(w.engine.SetKeyDisabled(t.Context(), w.owner(), named, true)))

	auditor := w.callAs(entity.Auditor)
	cursors, list := w.inventory(auditor, "")
	kinds := map[string]int{}
	for i, k := range list {
		kinds[k.Kind]++
		wrong := k.Name == "foreign" || k.Kind == inventory.KindAppliance && k.Tracked ||
			k.ID == used && (k.LastUse == 0 || k.Protects || !k.Processes) ||
			k.ID == unused && (k.LastUse != 0 || !k.Tracked || !k.Protects) ||
			k.Name == named && (k.Protection != keys.HSM || k.Runs() != algs.RunsHSM || k.State != keys.Suspended)
		if wrong {
			t.Errorf("%+v", k)
		}
		if rest, _ := w.inventory(callOf(auditor.Subject), cursors[i]); !slices.Equal(rest, cursors[i+1:]) {
			t.Errorf("after %s: %v", cursors[i], rest)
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
		if _, got := w.inventory(w.callAs(role), ""); len(got) != want {
			t.Errorf("a %s sees %d keys, want %d", role, len(got), want)
		}
	}
	if _, err := w.engine.Inventory(t.Context(), w.owner(), usecase.Range{After: "x"}); !errors.Is(err, usecase.ErrCursor) {
		t.Errorf("an invalid cursor: %v", err)
	}
}

// fipsIssues returns "kind name" for each issue that an owner sees, sorted.
func (w *fixture) fipsIssues(q engine.FIPSQuery) (names []string) {
	w.t.Helper()
	report, err := w.engine.CheckFIPS(w.t.Context(), w.owner(), q)
	w.check(err)
	for _, issue := range report.Issues {
		names = append(names, issue.Kind+" "+issue.Name)
	}
	slices.Sort(names)
	return names
}

// TestFIPSCheckMatchesEnforcement checks that the check lists exactly the contexts that a node in FIPS mode rejects.
func TestFIPSCheckMatchesEnforcement(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var contexts []string
	for _, row := range writable() {
		contexts = append(contexts, contextName(row.Name, 4))
		w.newContext(w.tenant, engine.ContextSpec{Name: contextName(row.Name, 4), Algorithm: row.Name})
	}
	w.app = w.newApplication(w.tenant, "all", contexts...)
	for _, validatedOnly := range []bool{false, true} {
		strict, err := engine.New(engine.Config{
			HSM: w.hsm, Store: w.store, Audit: w.audit, FIPS: algs.Enabled, ValidatedOnly: validatedOnly,
		})
		w.check(err)
		defer strict.Close()
		var rejected []string
		for _, name := range contexts {
			if _, err := strict.Encrypt(t.Context(), w.call(), &engine.EncryptRequest{Context: name, Plaintext: []byte("p")}); err != nil {
				rejected = append(rejected, "context "+name)
			}
		}
		slices.Sort(rejected)
		if got := w.fipsIssues(engine.FIPSQuery{ValidatedOnly: validatedOnly}); len(got) == 0 || !slices.Equal(got, rejected) {
			t.Errorf("validated only %v: the check lists %v, the node rejects %v", validatedOnly, got, rejected)
		}
		if report, err := strict.CheckFIPS(t.Context(), w.owner(), engine.FIPSQuery{}); err != nil || len(report.Issues) != len(rejected) {
			t.Errorf("validated only %v: the node's own check returns %+v, %v", validatedOnly, report, err)
		}
		if got := strict.BlockedByFIPS(); !maps.Equal(got, map[string]int{inventory.KindContext: len(rejected)}) {
			t.Errorf("validated only %v: blocked %v", validatedOnly, got)
		}
	}
	if got := w.engine.BlockedByFIPS(); got != nil {
		t.Errorf("blocked with FIPS disabled: %v", got)
	}
}

func TestFIPSCheck(t *testing.T) {
	testenv.HeavyUnderRace(t)
	t.Parallel()
	w := newFixture(t)
	ctx := t.Context()
	expect := func(q engine.FIPSQuery, want ...string) {
		t.Helper()
		if got := w.fipsIssues(q); !slices.Equal(got, want) {
			t.Errorf("issues %q, want %q", got, want)
		}
	}
	expect(engine.FIPSQuery{})
	carol := w.account(w.tenant, "carol", entity.Operator)
	w.newContext(w.tenant, engine.ContextSpec{Name: "chacha", Algorithm: algs.ChaCha20Poly1305})
	w.newContext(w.tenant, engine.ContextSpec{Name: "choice", Allowed: []algs.Name{algs.AES256GCMSIV}})
	w.newContext(w.newTenant("other"), engine.ContextSpec{Name: "foreign", Algorithm: algs.ChaCha20Poly1305})
	key := w.newKey(algs.X25519, keys.Host)
	w.putPolicy(engine.PolicySpec{Name: "pinned", Contexts: []string{"chacha"}, Expression: `algorithm.cipher == "ChaCha20"`})
	w.putPolicy(engine.PolicySpec{Name: "strong", Expression: `algorithm.security_bits >= 128`})
	w.app = w.newApplication(w.tenant, "billing", "chacha", "choice")
	w.mustEncrypt("chacha", "p", "") // covered by the context's issue
	expect(engine.FIPSQuery{}, "context chacha", "context choice", "key "+key, "policy pinned", "user carol")

	report, err := w.engine.CheckFIPS(ctx, w.signedIn(carol), engine.FIPSQuery{})
	w.check(err)
	if text := fmt.Sprint(report); len(report.Issues) != 0 || len(report.Tenants) != 2 ||
		strings.Contains(text, "foreign") || strings.Contains(text, "chacha") {
		t.Errorf("an operator sees %s", text)
	}
	if report, err := w.engine.CheckFIPS(ctx, w.owner(), engine.FIPSQuery{}); err != nil || len(report.Tenants) != 0 {
		t.Errorf("an owner sees %+v, %v", report, err)
	}

	// The node tells the operator why the login fails, but not the caller.
	var log bytes.Buffer
	strict, err := engine.New(engine.Config{
		HSM: w.hsm, Store: w.store, Audit: w.audit, FIPS: algs.Enabled, Log: slog.New(slog.NewTextHandler(&log, nil)),
	})
	w.check(err)
	_, err = strict.Login(ctx, callFrom("192.0.2.1:1"), &iam.LoginRequest{
		Tenant: w.store.Node.View().Tenant(w.tenant).Record().Name, Name: "carol", Password: []byte(goodPassword), Session: randomHash(),
	})
	strict.Close()
	if !errors.Is(err, fault.Unauthenticated) || !strings.Contains(log.String(), carol.ID) || !strings.Contains(log.String(), "FIPS mode") {
		t.Errorf("login: %v; log: %s", err, &log)
	}

	_, err = w.engine.Encrypt(ctx, w.call(), &engine.EncryptRequest{Context: "choice", Plaintext: []byte("p"), Algorithm: string(algs.AES256GCMSIV)})
	w.check(err)
	w.deletePolicy("pinned")
	for _, name := range []string{"chacha", "choice"} {
		_, err = w.engine.ChangeContext(ctx, w.owner(), name, engine.ContextChange{ContextSpec: engine.ContextSpec{Algorithm: algs.AES256GCM}})
		w.check(err)
	}
	w.check(errorOf(w.engine.SetKeyDisabled(ctx, w.owner(), key, true)))
	expect(engine.FIPSQuery{}, "application billing", "context chacha", "user carol") // version 1 still decrypts
	w.check(w.engine.SetContextMinimum(ctx, w.owner(), "chacha", 2))
	expect(engine.FIPSQuery{Since: w.now().UnixMilli() + 1}, "user carol")
}

// TestFIPSCheckFindsBcrypt covers a password hash that the algorithm table does not list.
func TestFIPSCheckFindsBcrypt(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.app = w.newApplication(w.tenant, "shop")
	const hash = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"
	w.check(errorOf(w.engine.VerifyPassword(t.Context(), w.call(), hash, []byte("U*U"))))
	report, err := w.engine.CheckFIPS(t.Context(), w.owner(), engine.FIPSQuery{})
	w.check(err)
	if got := report.Issues; len(got) != 1 || got[0].Name != "shop" || !strings.Contains(got[0].Fix, "needs_rehash") {
		t.Errorf("%+v", got)
	}
}

// TestFIPSCheckFindsOlderVersion covers an unreadable version behind an active version that still decrypts.
func TestFIPSCheckFindsOlderVersion(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.newContext(w.tenant, engine.ContextSpec{Name: "moved", Algorithm: algs.ChaCha20Poly1305})
	change := engine.ContextChange{ContextSpec: engine.ContextSpec{Algorithm: algs.AES256CCM}}
	w.check(errorOf(w.engine.ChangeContext(t.Context(), w.owner(), "moved", change)))
	report, err := w.engine.CheckFIPS(t.Context(), w.owner(), engine.FIPSQuery{ValidatedOnly: true})
	w.check(err)
	if got := report.Issues; len(got) != 2 || !strings.Contains(got[1].Problem, "decryption fails for version 1") {
		t.Errorf("%+v", got)
	}
}
