package engine_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// relyingParty is the DNS name of fixtures that use passkeys.
const relyingParty = "keys.example.org"

func withPasskeys(c *engine.Config) { c.RelyingParty = relyingParty }

// passkeyOf is a passkey that an authenticator would have made.
func passkeyOf(credential string) entity.Passkey {
	return entity.Passkey{Name: "phone", Credential: []byte(credential), PublicKey: []byte("key of " + credential), Algorithm: algs.ECDSAP256}
}

func addPasskey(w *fixture, c *usecase.Call, k entity.Passkey) (*entity.Passkey, error) {
	return w.engine.AddPasskey(w.t.Context(), c, k.Name, func() (entity.Passkey, error) { return k, nil })
}

// addPasskey adds a passkey in the call's session.
func (w *fixture) addPasskey(c *usecase.Call, credential string) *entity.Passkey {
	w.t.Helper()
	k, err := addPasskey(w, callOf(c.Subject), passkeyOf(credential))
	if err != nil {
		w.t.Fatal(err)
	}
	return k
}

// proofOf returns a valid authenticator response to a new challenge.
func proofOf(user *entity.User, credential string, counter uint32) *iam.PasskeyProof {
	return &iam.PasskeyProof{
		User: user.ID, Credential: []byte(credential), Challenge: randomHash(),
		Verify: func(k *entity.Passkey) (uint32, error) {
			if string(k.PublicKey) != "key of "+credential {
				return 0, fault.New(fault.Unauthenticated, "test", "the signature is wrong")
			}
			return counter, nil
		},
	}
}

func (w *fixture) presentPasskey(in *iam.PasskeyProof) (iam.SessionInfo, error) {
	w.skipAhead(time.Second)
	return w.engine.FinishPasskeyLogin(w.t.Context(), callFrom("192.0.2.1"), in, randomHash())
}

// passkeyCall returns a call in a session authenticated with a passkey.
func (w *fixture) passkeyCall(u *entity.User, credential string) *usecase.Call {
	w.t.Helper()
	info, err := w.presentPasskey(proofOf(u, credential, 0))
	if err != nil {
		w.t.Fatal(err)
	}
	return callOf(w.engine.SessionSubject(info.Record.Hash))
}

// deviceLoginCall returns a call from a device login that the given session approved.
func (w *fixture) deviceLoginCall(by *usecase.Call) *usecase.Call {
	w.t.Helper()
	d, code := w.newDevice()
	if _, err := w.engine.DecideDevice(w.t.Context(), callOf(by.Subject), d.UserCode, true); err != nil {
		w.t.Fatal(err)
	}
	info, err := w.redeem(code)
	if err != nil {
		w.t.Fatal(err)
	}
	return callOf(w.engine.SessionSubject(info.Record.Hash))
}

// A stolen session is not enough to register a passkey.
func TestBeginPasskey(t *testing.T) {
	t.Parallel()
	w := newFixture(t, withPasskeys)
	u := w.account(w.tenant, "alice", entity.Developer)
	c := w.signedIn(u)
	begin := func(c *usecase.Call, pass string) error {
		w.skipAhead(5 * time.Second)
		_, err := w.engine.BeginPasskey(t.Context(), callOf(c.Subject), []byte(pass))
		return err
	}
	if err := begin(c, ""); fault.Of(err) != fault.Malformed {
		t.Errorf("without the password: %v", err)
	}
	if err := begin(c, "wrong horse battery"); !errors.Is(err, fault.Forbidden) {
		t.Errorf("with a wrong password: %v", err)
	}
	if err := begin(c, goodPassword); err != nil {
		t.Error(err)
	}
	w.addPasskey(c, "phone")
	strong := w.passkeyCall(u, "phone")
	if err := begin(strong, ""); err != nil {
		t.Errorf("a moment after signing in with a passkey: %v", err)
	}
	bare := w.userNamed("bare", entity.Viewer) // like a user authenticated by an identity provider
	if err := begin(bare, ""); err != nil {
		t.Errorf("a moment after signing in at a provider: %v", err)
	}
	w.skipAhead(10 * time.Minute)
	for name, c := range map[string]*usecase.Call{"long after it": strong, "in a program that was approved long after it": w.deviceLoginCall(strong)} {
		if err := begin(c, ""); fault.Of(err) != fault.Malformed {
			t.Errorf("signed in with a passkey, %s: %v", name, err)
		}
	}
	for name, c := range map[string]*usecase.Call{"long after it": bare, "in a program that was approved long after it": w.deviceLoginCall(bare)} {
		if err := begin(c, ""); !errors.Is(err, fault.Forbidden) {
			t.Errorf("signed in at a provider, %s: %v", name, err)
		}
	}
}

// TestAddPasskeyRefuses checks that invalid passkeys are rejected.
func TestAddPasskeyRefuses(t *testing.T) {
	t.Parallel()
	w := newFixture(t, withPasskeys, func(c *engine.Config) { c.FIPS = algs.Enabled })
	c := w.callAs(entity.Developer)
	w.addPasskey(c, "first")
	for name, tt := range map[string]struct {
		edit func(*entity.Passkey)
		kind fault.Kind
	}{
		"no name":                              {func(k *entity.Passkey) { k.Name = "" }, fault.Malformed},
		"a long name":                          {func(k *entity.Passkey) { k.Name = strings.Repeat("n", 65) }, fault.Malformed},
		"a name in two lines":                  {func(k *entity.Passkey) { k.Name = "a\nb" }, fault.Malformed},
		"a name from the right":                {func(k *entity.Passkey) { k.Name = "a\u202eb" }, fault.Malformed},
		"an algorithm that FIPS does not know": {func(k *entity.Passkey) { k.Algorithm = "secp256k1" }, fault.AlgorithmDisallowed},
		"an algorithm for something else":      {func(k *entity.Passkey) { k.Algorithm = algs.AES256GCM }, fault.AlgorithmDisallowed},
		"a credential without an end":          {func(k *entity.Passkey) { k.Credential = make([]byte, 1024) }, fault.Malformed},
		"one that is there":                    {func(k *entity.Passkey) { k.Credential = []byte("first") }, fault.Conflict},
	} {
		t.Run(name, func(t *testing.T) {
			k := passkeyOf("new")
			tt.edit(&k)
			if _, err := addPasskey(w, callOf(c.Subject), k); fault.Of(err) != tt.kind {
				t.Errorf("got %v", err)
			}
		})
	}
	owner, err := w.engine.BeginPasskey(t.Context(), callOf(c.Subject), nil)
	if err != nil || len(owner.Algorithms) == 0 {
		t.Fatalf("%+v, %v", owner, err)
	}
	for _, name := range owner.Algorithms {
		if row, known := algs.Lookup(name); !known || row.Approval != algs.Approved {
			t.Errorf("%s is asked for in FIPS mode", name)
		}
	}
	for n := 1; n < entity.PasskeysMax; n++ {
		w.addPasskey(c, fmt.Sprint(n))
	}
	if _, err := addPasskey(w, callOf(c.Subject), passkeyOf("too many")); !errors.Is(err, fault.Conflict) {
		t.Errorf("one too many: %v", err)
	}
	if _, err := w.engine.BeginPasskey(t.Context(), callOf(c.Subject), nil); !errors.Is(err, fault.Conflict) {
		t.Errorf("one too many is begun: %v", err)
	}
}

// All failures return the same error to the user. The cause is in the audit log.
func TestShowPasskey(t *testing.T) {
	t.Parallel()
	w := newFixture(t, withPasskeys)
	alice, bob := w.account(w.tenant, "alice", entity.Developer), w.account(w.tenant, "bob", entity.Developer)
	w.addPasskey(w.signedIn(alice), "hers")
	w.addPasskey(w.signedIn(bob), "his")
	used := proofOf(alice, "hers", 5)
	info, err := w.presentPasskey(used)
	if err != nil || info.User.ID != alice.ID || info.Record.Provider != "passkey" || info.Record.Passkey == "" {
		t.Fatalf("%+v, %v", info, err)
	}
	want := ""
	refused := func(name, cause string, in *iam.PasskeyProof) {
		t.Helper()
		_, err := w.presentPasskey(in)
		var e *fault.Error
		if !errors.As(err, &e) || e.Kind != fault.Unauthenticated {
			t.Errorf("%s: %v", name, err)
			return
		}
		if want == "" {
			want = e.Detail
		}
		if e.Detail != want || w.audit.last.Load().Cause != cause {
			t.Errorf("%s: the detail is %q, the cause %q", name, e.Detail, w.audit.last.Load().Cause)
		}
	}
	refused("an answer that was used", "replay", used)
	refused("a counter that stands still", "counter", proofOf(alice, "hers", 5))
	refused("a counter that goes back", "counter", proofOf(alice, "hers", 4))
	refused("a counter that is gone", "counter", proofOf(alice, "hers", 0))
	refused("the passkey of somebody else", "passkey", proofOf(alice, "his", 1))
	refused("nobody", "passkey", proofOf(&entity.User{ID: "user_0"}, "hers", 9))
	other := proofOf(bob, "his", 1)
	other.RequiredUser = alice.ID
	refused("somebody else than was asked", "passkey", other)
	if _, err := w.engine.SetUserDisabled(t.Context(), w.owner(), alice.ID, true); err != nil {
		t.Fatal(err)
	}
	refused("a disabled user", "disabled", proofOf(alice, "hers", 9))
	wrong := proofOf(bob, "his", 1)
	wrong.Verify = func(*entity.Passkey) (uint32, error) {
		return 0, fault.Wrap(fault.Unauthenticated, "test", "the signature is wrong", fault.Cause("proof"))
	}
	refused("a wrong signature", "proof", wrong)
	if _, err := w.presentPasskey(proofOf(bob, "his", 1)); err != nil {
		t.Errorf("what was refused is remembered: %v", err)
	}
}

// TestPasskeyIsRequired follows a tenant and its users as passkeys become mandatory.
func TestPasskeyIsRequired(t *testing.T) {
	t.Parallel()
	w := newFixture(t, withPasskeys)
	ctx := t.Context()
	boss, alice := w.account(w.tenant, "boss", entity.Owner), w.account(w.tenant, "alice", entity.Admin)
	weak := w.signedIn(boss)
	require := func(c *usecase.Call, roles ...entity.Role) error {
		_, err := w.engine.ChangeSettings(ctx, callOf(c.Subject), w.settings(func(s *entity.Settings) { s.PasskeyRoles = roles }), "")
		return err
	}
	if err := require(weak, entity.Owner); !errors.Is(err, fault.Conflict) {
		t.Errorf("somebody requires what they have not tried: %v", err)
	}
	w.addPasskey(weak, "boss's")
	strong := w.passkeyCall(boss, "boss's")
	hers, old := w.signedIn(alice), w.signedIn(boss)
	users := func(c *usecase.Call) error {
		_, err := w.engine.Users(ctx, callOf(c.Subject), usecase.Range{})
		return err
	}
	// An operation authorized just before the requirement must not commit after it.
	w.beforeNext(func() {
		if err := require(strong, entity.Owner); err != nil {
			t.Error(err)
		}
	})
	if _, err := addPasskey(w, callOf(old.Subject), passkeyOf("a fast thief's")); !errors.Is(err, fault.Forbidden) {
		t.Errorf("a second passkey overtook the rule: %v", err)
	}
	w.beforeNext(func() {
		if err := require(strong, entity.Owner, entity.Admin); err != nil {
			t.Error(err)
		}
	})
	if _, err := w.engine.CreateUser(ctx, callOf(hers.Subject), iam.UserSpec{Name: "late", Roles: []entity.Role{entity.Viewer}}); !errors.Is(err, fault.Forbidden) {
		t.Errorf("an act overtook the rule: %v", err)
	}
	if err := users(strong); err != nil {
		t.Errorf("with a passkey: %v", err)
	}
	for who, c := range map[string]*usecase.Call{"without one": hers, "signed in without theirs": old} {
		if err := users(c); !errors.Is(err, fault.Forbidden) || w.audit.last.Load().Cause != "passkey" {
			t.Errorf("%s: %v", who, err)
		}
	}
	if self, err := w.engine.WhoAmI(ctx, callOf(old.Subject)); err != nil || self.Needs != usecase.PasskeyPresentNeeded {
		t.Errorf("%s, %v", self.Needs, err)
	}
	if _, err := addPasskey(w, callOf(old.Subject), passkeyOf("a thief's")); !errors.Is(err, fault.Forbidden) {
		t.Errorf("a password adds a second passkey: %v", err)
	}

	// Adding the first passkey lifts the restriction, including for the current session.
	if self, err := w.engine.WhoAmI(ctx, callOf(hers.Subject)); err != nil || self.Needs != usecase.PasskeyEnrollNeeded {
		t.Errorf("%s, %v", self.Needs, err)
	}
	w.addPasskey(hers, "alice's")
	if err := users(hers); err != nil {
		t.Errorf("after adding one: %v", err)
	}

	// A device login has the authentication strength of the approving session.
	d, _ := w.newDevice()
	if _, err := w.engine.DecideDevice(ctx, callOf(old.Subject), d.UserCode, true); !errors.Is(err, fault.Forbidden) {
		t.Errorf("a session without a passkey approves a program: %v", err)
	}
	line := w.deviceLoginCall(hers)
	if err := users(line); err != nil {
		t.Errorf("the command line: %v", err)
	}

	// Alice loses her passkey. The owner removes it, which revokes its sessions, and she adds another.
	if err := w.engine.RemovePasskeys(ctx, callOf(strong.Subject), alice.ID); err != nil {
		t.Fatal(err)
	}
	if w.engine.SessionSubject(line.Subject.Session) != nil || w.engine.SessionSubject(hers.Subject.Session) != nil {
		t.Error("a session of a lost passkey lives")
	}
	w.addPasskey(w.signedIn(alice), "alice's next")

	// A settings update from a client that is unaware of the requirement preserves it.
	if err := require(strong); err != nil {
		t.Fatal(err)
	}
	if got := w.settings(func(*entity.Settings) {}).PasskeyRoles; len(got) != 2 {
		t.Errorf("the rule is %v", got)
	}

	// A node without a DNS name neither accepts nor requires passkeys. This is the recovery path when no passkey works.
	e, err := engine.New(engine.Config{HSM: w.hsm, Store: w.store, Audit: w.audit, Now: w.now})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	if _, err := e.Users(ctx, callOf(old.Subject), usecase.Range{}); err != nil {
		t.Errorf("on a node without passkeys: %v", err)
	}
	if _, err := e.FinishPasskeyLogin(ctx, callFrom("192.0.2.1"), proofOf(alice, "alice's next", 0), randomHash()); !errors.Is(err, iam.ErrNoPasskeys) {
		t.Errorf("a sign-in there: %v", err)
	}
	none := w.settings(func(s *entity.Settings) { s.PasskeyRoles = []entity.Role{} })
	if _, err := e.ChangeSettings(ctx, callOf(old.Subject), none, ""); err != nil {
		t.Errorf("the rule cannot be taken back there: %v", err)
	}
	if err := users(old); err != nil {
		t.Errorf("without the rule: %v", err)
	}
}

// TestConfirmPasskey checks that confirming a passkey replaces the session with a stronger one.
func TestConfirmPasskey(t *testing.T) {
	w := newFixture(t, withPasskeys)
	u := w.account(w.tenant, "alice", entity.Owner)
	c := w.signedIn(u)
	if _, err := w.engine.BeginPasskeyLogin(t.Context(), callOf(c.Subject)); !errors.Is(err, fault.Conflict) {
		t.Errorf("without a passkey: %v", err)
	}
	k := w.addPasskey(c, "hers")
	if asked, err := w.engine.BeginPasskeyLogin(t.Context(), callOf(c.Subject)); err != nil || asked == nil || asked.ID != u.ID {
		t.Errorf("%+v, %v", asked, err)
	}
	if asked, err := w.engine.BeginPasskeyLogin(t.Context(), callFrom("192.0.2.1")); err != nil || asked != nil {
		t.Errorf("a stranger: %+v, %v", asked, err)
	}
	asks := 0
	for err := error(nil); err == nil; asks++ {
		if _, err = w.engine.BeginPasskeyLogin(t.Context(), callOf(c.Subject)); err != nil && !errors.Is(err, fault.RateLimited) || asks > 100 {
			t.Fatalf("after %d times: %v", asks, err)
		}
	}
	w.skipAhead(time.Minute)
	in := proofOf(u, "hers", 0)
	in.RequiredUser = u.ID
	info, err := w.engine.FinishPasskeyLogin(t.Context(), callOf(c.Subject), in, randomHash())
	if err != nil || info.Record.Passkey != k.ID || w.engine.SessionSubject(c.Subject.Session) != nil {
		t.Fatalf("%+v, %v, the old session is %v", info, err, w.engine.SessionSubject(c.Subject.Session))
	}

	// Removing the passkey keeps the current session but downgrades it.
	now, other := callOf(w.engine.SessionSubject(info.Record.Hash)), w.passkeyCall(u, "hers")
	if err := w.engine.RemovePasskey(t.Context(), callOf(now.Subject), "passkey_0"); !errors.Is(err, fault.NotFound) {
		t.Errorf("an unknown one: %v", err)
	}
	if err := w.engine.RemovePasskey(t.Context(), callOf(now.Subject), k.ID); err != nil {
		t.Fatal(err)
	}
	left, err := listAll(w.engine.Passkeys)(t.Context(), callOf(now.Subject))
	if err != nil || len(left) != 0 || w.store.View().Session(now.Subject.Session).Passkey != "" || w.engine.SessionSubject(other.Subject.Session) != nil {
		t.Errorf("%v are left, %v", left, err)
	}
}

// A passkey does not replace the identity provider, where the user may have been removed.
func TestPasskeyAfterAProvider(t *testing.T) {
	t.Parallel()
	w := newFixture(t, withPasskeys)
	u := entity.User{
		ID: "user_00000000000000aa", Tenant: w.tenant, Name: "alice", Roles: []entity.Role{entity.Admin}, Status: entity.Enabled, CreatedAt: 1,
		Issuer: "https://login.example.org", Subject: "s-1",
	}
	if _, err := w.store.Node.Propose(t.Context(), command.CreateUser{User: u}); err != nil {
		t.Fatal(err)
	}
	c := w.signedIn(&u)
	w.addPasskey(c, "hers")
	if _, err := w.presentPasskey(proofOf(&u, "hers", 0)); !errors.Is(err, fault.Forbidden) || !strings.Contains(err.Error(), "identity provider") {
		t.Errorf("alone: %v", err)
	}
	w.skipAhead(time.Hour)
	before := w.store.View().Session(c.Subject.Session).ExpiresAt
	in := proofOf(&u, "hers", 0)
	in.RequiredUser = u.ID
	info, err := w.engine.FinishPasskeyLogin(t.Context(), callOf(c.Subject), in, randomHash())
	if err != nil || info.Record.ExpiresAt != before {
		t.Errorf("after the provider: %+v, %v, and the session there ends at %d", info.Record, err, before)
	}
}

// TestSessionsWithoutAPasskey lists the actions allowed in a session that still needs a passkey. Each must lead only to
// a passkey or to logout.
func TestSessionsWithoutAPasskey(t *testing.T) {
	t.Parallel()
	w := newFixture(t, withPasskeys)
	boss := w.account(w.tenant, "boss", entity.Owner)
	first := w.signedIn(boss)
	w.addPasskey(first, "boss's")
	_, err := w.engine.ChangeSettings(t.Context(), first, w.settings(func(s *entity.Settings) { s.PasskeyRoles = []entity.Role{entity.Owner} }), "")
	if err != nil {
		t.Fatal(err)
	}
	weak := w.signedIn(boss)
	var may []rbac.Action
	for _, a := range rbac.Actions(entity.Owner) {
		if err := engine.MayDo(w.engine, callOf(weak.Subject), a); err == nil {
			may = append(may, a)
		}
	}
	slices.Sort(may)
	if want := []rbac.Action{rbac.AddPasskey, rbac.ListPasskeys, rbac.Logout, rbac.WhoAmI}; !slices.Equal(may, want) {
		t.Errorf("it may %v", may)
	}
}
