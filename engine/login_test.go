package engine_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/crypto/password"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

const goodPassword = "correct horse battery"

// goodPasswordHash is goodPassword, hashed once for all tests at the usual cost.
var goodPasswordHash = func() string {
	encoded, err := password.Hash(context.Background(), algs.Argon2id, []byte(goodPassword), nil)
	if err != nil {
		panic(err)
	}
	return encoded
}()

// account creates a user with goodPassword, reusing the precomputed hash.
func (w *fixture) account(tenant, name string, roles ...entity.Role) *entity.User {
	w.t.Helper()
	var id [8]byte
	rand.Read(id[:])
	u := entity.User{
		ID: fmt.Sprintf("user_%x", id), Tenant: tenant, Name: name, Roles: roles, Status: entity.Enabled,
		CreatedAt: time.Now().UnixMilli(), Password: goodPasswordHash,
	}
	if _, err := w.store.Node.Propose(w.t.Context(), command.CreateUser{User: u}); err != nil {
		w.t.Fatal(err)
	}
	return &u
}

// signedIn returns a call of a user with a new session.
func (w *fixture) signedIn(u *entity.User) *usecase.Call {
	w.t.Helper()
	now := time.Now().Add(time.Duration(w.clock.Load()))
	s := entity.Session{
		Hash: randomHash(), User: u.ID, Tenant: u.Tenant, CreatedAt: now.UnixMilli(), ExpiresAt: now.Add(usecase.SessionLifetime).UnixMilli(),
	}
	if _, err := w.store.Node.Propose(w.t.Context(), command.CreateSession{Session: s}); err != nil {
		w.t.Fatal(err)
	}
	subject := w.engine.SessionSubject(s.Hash)
	if subject == nil {
		w.t.Fatal("the session stands for nobody")
	}
	return callOf(subject)
}

// callAs returns a call of a new user with one role.
func (w *fixture) callAs(role entity.Role) *usecase.Call {
	return w.signedIn(w.account(w.tenant, "a "+string(role), role))
}

// randomHash returns the hash of a new token.
func randomHash() (hash [32]byte) {
	rand.Read(hash[:])
	return hash
}

func callFrom(address string) *usecase.Call {
	return &usecase.Call{RequestID: "r1", Source: address, Start: time.Now()}
}

func (w *fixture) login(c *usecase.Call, tenant, name, pass string) (iam.SessionInfo, error) {
	return w.engine.Login(w.t.Context(), c, &iam.LoginRequest{Tenant: tenant, Name: name, Password: []byte(pass), Session: randomHash()})
}

// skipAhead advances the engine's clock.
func (w *fixture) skipAhead(d time.Duration) { w.clock.Add(int64(d)) }

// watchAudit collects subsequent audit records.
func (w *fixture) watchAudit() *[]audit.Record {
	var list []audit.Record
	w.audit.onAppend = func(r *audit.Record) { list = append(list, *r) }
	return &list
}

func (w *fixture) currentUser(id string) *entity.User {
	return w.store.View().Tenant(w.tenant).User(id)
}

func TestLogin(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	u := w.account(w.tenant, "alice", entity.Developer)
	records := w.watchAudit()
	info, err := w.login(callFrom("192.0.2.1"), "first", "alice", goodPassword)
	if err != nil {
		t.Fatal(err)
	}
	s := info.Record
	if info.User.ID != u.ID || s.User != u.ID || s.Provider != "password" || s.Source != "192.0.2.1" ||
		s.ExpiresAt-s.CreatedAt != usecase.SessionLifetime.Milliseconds() {
		t.Errorf("made %+v for %s", s, info.User.Name)
	}
	if got := w.engine.SessionSubject(s.Hash); got == nil || got.ID != u.ID {
		t.Errorf("the session stands for %+v", got)
	}
	if len(*records) != 2 {
		t.Fatalf("%d records", len(*records))
	}
	for i, want := range []audit.Result{audit.Started, audit.Success} {
		r := (*records)[i]
		if r.Result != want || r.Action != "session.login" || r.Resource != "alice" || r.Subject != u.ID || r.Kind != "user" || r.Tenant != w.tenant {
			t.Errorf("record %d is %+v", i, r)
		}
	}
}

// TestPasswordTypedOnAnotherSystem: e and an accent are one character on one keyboard and two on another. A password that was
// stored as it was typed goes on working, and after its next use for both.
func TestPasswordTypedOnAnotherSystem(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	const composed, decomposed = "caf\u00e9 au lait, s\u00fcss", "cafe\u0301 au lait, su\u0308ss"
	w := newFixture(t)
	encoded, err := password.Hash(t.Context(), algs.Argon2id, []byte(decomposed), nil)
	if err != nil {
		t.Fatal(err)
	}
	old := w.account(w.tenant, "alice", entity.Developer)
	if _, err := w.store.Node.Propose(t.Context(), command.SetPassword{Tenant: w.tenant, User: old.ID, Password: encoded}); err != nil {
		t.Fatal(err)
	}
	for _, typed := range []string{decomposed, composed, decomposed} {
		if _, err := w.login(callFrom("192.0.2.1"), "first", "alice", typed); err != nil {
			t.Fatalf("%+q: %v", typed, err)
		}
		w.skipAhead(5 * time.Second)
	}
}

// TestLoginFailuresAreIndistinguishable checks that all login failures look the same to an attacker, in both the error
// and the work done.
func TestLoginFailuresAreIndistinguishable(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := newFixture(t)
	w.account(w.tenant, "alice", entity.Owner)
	disabled := w.account(w.tenant, "disabled", entity.Viewer)
	bare, err := w.engine.CreateUser(t.Context(), w.appliance(w.tenant), iam.UserSpec{Name: "bare", Roles: []entity.Role{entity.Viewer}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.SetUserDisabled(t.Context(), w.signedIn(w.account(w.tenant, "boss", entity.Owner)), disabled.ID, true); err != nil {
		t.Fatal(err)
	}
	closed := w.newTenant("closed")
	w.account(closed, "alice", entity.Owner)
	if _, err := w.store.Propose(t.Context(), command.SetTenantStatus{Tenant: closed, Status: entity.Disabled}); err != nil {
		t.Fatal(err)
	}
	n := w.countPasswords()
	tests := []struct {
		name, tenant, user, pass string
		resource, cause          string
	}{
		{"wrong password", "first", "alice", "wrong horse battery", "alice", "password"},
		{"short password", "first", "alice", "x", "alice", "password"},
		{"unknown user", "first", goodPassword, goodPassword, "unknown", "user"},
		{"unknown tenant", "nowhere", "alice", goodPassword, "unknown", "user"},
		{"no tenant named default", "", "alice", goodPassword, "unknown", "user"},
		{"without a password", "first", bare.Name, goodPassword, "bare", "no-password"},
		{"disabled user", "first", "disabled", goodPassword, "disabled", "disabled"},
		{"disabled tenant", "closed", "alice", goodPassword, "alice", "disabled"},
	}
	want := ""
	for i, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			n.Store(0)
			w.skipAhead(5 * time.Second)
			records := w.watchAudit()
			info, err := w.login(callFrom(fmt.Sprintf("192.0.2.%d", i)), tt.tenant, tt.user, tt.pass)
			var e *fault.Error
			if !errors.As(err, &e) || e.Kind != fault.Unauthenticated || info.Record != nil {
				t.Fatalf("got %+v, %v", info, err)
			}
			if want == "" {
				want = e.Detail
			}
			if e.Detail != want || e.Fields != nil || e.RetryAfter != 0 {
				t.Errorf("the detail is %q, of others %q", e.Detail, want)
			}
			if n.Load() != 1 {
				t.Errorf("%d comparisons", n.Load())
			}
			if len(*records) != 1 || (*records)[0].Result != audit.Denied || (*records)[0].Resource != tt.resource || (*records)[0].Cause != tt.cause {
				t.Errorf("recorded %+v", *records)
			}
			if strings.Contains(fmt.Sprintf("%+v %v", *records, err), goodPassword) {
				t.Error("the password is in the record or the error")
			}
		})
	}
}

// A login for an unknown user is checked against a decoy hash with the current algorithm and cost.
func TestDecoyCostsTheSame(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	for _, name := range []algs.Name{algs.Argon2id, algs.PBKDF2SHA256, algs.PBKDF2SHA512, algs.Scrypt} {
		decoy := password.Decoy(name)
		real, err := password.Hash(t.Context(), name, []byte("x"), nil)
		if err != nil {
			t.Fatal(err)
		}
		if len(decoy) != len(real) || decoy[:strings.LastIndex(decoy, "$")-22] != real[:strings.LastIndex(real, "$")-22] {
			t.Errorf("%s and %s", decoy, real)
		}
		if got, err := password.Verify(t.Context(), decoy, []byte("x")); err != nil || got.Valid || got.NeedsRehash {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
		if password.Decoy(name) == decoy {
			t.Errorf("%s: two decoys are the same", name)
		}
	}
}

// TestLoginFlood tries 10,000 times in ten seconds of the engine's clock.
func TestLoginFlood(t *testing.T) {
	testenv.Slow(t)
	w := newFixture(t)
	w.account(w.tenant, "alice", entity.Owner)
	n := w.countPasswords()
	records := w.watchAudit()
	limited, began := 0, time.Now()
	for i := range 10_000 {
		if i%1000 == 0 {
			w.skipAhead(time.Second)
			w.engine.MaintainCaches()
		}
		c := callFrom("192.0.2.1")
		_, err := w.login(c, "first", fmt.Sprintf("user %d", i), "wrong horse battery")
		switch fault.Of(err) {
		case fault.RateLimited:
			limited++
			if wait := fault.RetryAfterOf(err); wait <= 0 || wait > 5*time.Minute {
				t.Fatalf("Retry-After %v", wait)
			}
			if c.AuditCoalesced != (c.Receipt.Sequence == 0) {
				t.Fatal("neither recorded nor counted, or both")
			}
		case fault.Unauthenticated:
		default:
			t.Fatal(err)
		}
	}
	w.skipAhead(time.Second)
	w.engine.MaintainCaches()
	// The limit is a burst of 100 plus one every 30 seconds. The clock was advanced by 11 seconds.
	passed := time.Since(began) + 11*time.Second
	allowed := 101 + int(passed/(30*time.Second))
	if limited < 10_000-allowed || int(n.Load()) > allowed {
		t.Errorf("%d refused by a limit, %d passwords compared, %d allowed", limited, n.Load(), allowed)
	}
	if most := allowed + int(passed/time.Second) + 20; len(*records) > most { // rate-limited attempts are audited once per second
		t.Errorf("%d records, not %d at most", len(*records), most)
	}
	committed := 0
	for _, r := range *records {
		if r.Code == fault.RateLimited.Code() {
			times := 1
			if _, err := fmt.Sscanf(r.Cause, "limited, %d times", &times); err != nil && r.Cause != "limited" {
				t.Errorf("the cause is %q", r.Cause)
			}
			committed += times
		}
	}
	if committed != limited {
		t.Errorf("the records tell of %d refusals, there were %d", committed, limited)
	}
}

// Many users behind one address can log in concurrently even if one misbehaves, while a client that tries many
// usernames is throttled.
func TestLoginBehindOneAddress(t *testing.T) {
	w := newFixture(t, func(c *engine.Config) {
		c.VerifyPassword = func(_ context.Context, encoded string, pass []byte) (password.Result, error) {
			return password.Result{Valid: encoded == goodPasswordHash && string(pass) == goodPassword}, nil
		}
	})
	w.account(w.tenant, "alice", entity.Owner)
	for i := range 12 { // those who are there keep trying
		_, _ = w.login(callFrom("192.0.2.1"), "first", "bob", "wrong horse battery")
		if i%4 == 3 {
			w.skipAhead(time.Minute)
		}
	}
	w.freezeClock() // all at once
	for i := range 120 {
		name := fmt.Sprintf("user %d", i)
		w.account(w.tenant, name, entity.Viewer)
		if _, err := w.login(callFrom("192.0.2.1"), "first", name, goodPassword); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	tried := 0
	for i := range 200 {
		if _, err := w.login(callFrom("192.0.2.1"), "first", fmt.Sprintf("guess %d", i), "wrong horse battery"); fault.Of(err) == fault.Unauthenticated {
			tried++
		}
	}
	if tried < 80 || tried > 100 {
		t.Errorf("%d names were tried", tried)
	}
	if _, err := w.login(callFrom("198.51.100.1"), "first", "alice", goodPassword); err != nil {
		t.Errorf("from elsewhere: %v", err)
	}
}

// Failed attempts from many addresses neither lock a user out nor affect other users.
func TestLoginLimits(t *testing.T) {
	w := newFixture(t)
	w.account(w.tenant, "alice", entity.Owner)
	w.account(w.tenant, "bob", entity.Viewer)
	for i := range 12 {
		w.skipAhead(time.Second)
		_, _ = w.login(callFrom(fmt.Sprintf("2001:db8:%x::1", i)), "first", "alice", "wrong horse battery")
	}
	w.skipAhead(time.Second)
	w.freezeClock() // exclude hashing time
	if _, err := w.login(callFrom("198.51.100.1"), "first", "alice", goodPassword); err != nil {
		t.Errorf("after many addresses: %v", err)
	}
	if _, err := w.login(callFrom("2001:db8:0::ffff"), "first", "bob", goodPassword); err != nil {
		t.Errorf("somebody else: %v", err)
	}
	// Addresses in the same IPv6 network share a limit.
	if _, err := w.login(callFrom("2001:db8:0::fffe"), "first", "bob", "x"); fault.Of(err) != fault.RateLimited {
		t.Errorf("the next address of the network: %v", err)
	}
	w.frozen.Store(0)
	w.skipAhead(5 * time.Minute)
	if _, err := w.login(callFrom("198.51.100.1"), "first", "alice", goodPassword); err != nil {
		t.Errorf("after the longest wait: %v", err)
	}
}

// TestLoginRehashes checks that login upgrades a low-cost password hash without revoking sessions or overwriting a
// concurrent password change.
func TestLoginRehashes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := newFixture(t)
	u := w.account(w.tenant, "alice", entity.Owner)
	cheap, err := password.Hash(t.Context(), algs.Argon2id, []byte(goodPassword), &kdf.Cost{MemoryKiB: 32 << 10, Time: 3, Parallelism: 4})
	if err != nil {
		t.Fatal(err)
	}
	set := func(encoded, anew string) error {
		_, err := w.store.Node.Propose(t.Context(), command.SetPassword{Tenant: w.tenant, User: u.ID, Password: encoded, RehashOf: anew})
		return err
	}
	if err := set(cheap, ""); err != nil {
		t.Fatal(err)
	}
	other := w.signedIn(u)
	if _, err := w.login(callFrom("192.0.2.1"), "first", "alice", goodPassword); err != nil {
		t.Fatal(err)
	}
	now := w.currentUser(u.ID).Password
	if got, err := password.Verify(t.Context(), now, []byte(goodPassword)); err != nil || !got.Valid || got.NeedsRehash || now == cheap {
		t.Errorf("stored is %+v, %v", got, err)
	}
	if w.engine.SessionSubject(other.Subject.Session) == nil {
		t.Error("another session ended")
	}
	if err := set(goodPasswordHash, cheap); fault.Of(err) != fault.Conflict || w.currentUser(u.ID).Password != now {
		t.Errorf("hashed anew from a string that is not there: %v", err)
	}
}

// In FIPS mode, a password hash with an unapproved algorithm is replaced by a decoy for the comparison.
func TestLoginInFIPSMode(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := newFixture(t, func(c *engine.Config) { c.FIPS = algs.Enabled })
	w.account(w.tenant, "alice", entity.Owner)
	if _, err := w.login(callFrom("192.0.2.1"), "first", "alice", goodPassword); fault.Of(err) != fault.Unauthenticated || w.audit.last.Load().Cause != "algorithm" {
		t.Errorf("with Argon2id: %v, %s", err, w.audit.last.Load().Cause)
	}
	boss := w.callAs(entity.Owner)
	u, err := w.engine.CreateUser(t.Context(), boss, iam.UserSpec{
		Name: "bob", Roles: []entity.Role{entity.Viewer}, Password: []byte(goodPassword),
	})
	if err != nil || !strings.HasPrefix(w.currentUser(u.ID).Password, "$pbkdf2-") {
		t.Fatalf("made %+v, %v", u, err)
	}
	if _, err := w.login(callFrom("192.0.2.2"), "first", "bob", goodPassword); err != nil {
		t.Errorf("with PBKDF2: %v", err)
	}
}

// TestLoginRechecksUser modifies the user while the session is being created.
func TestLoginRechecksUser(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]func(u *entity.User) command.Command{
		"password changed": func(u *entity.User) command.Command {
			return command.SetPassword{Tenant: u.Tenant, User: u.ID, Password: password.Decoy(algs.Argon2id)}
		},
		"disabled": func(u *entity.User) command.Command {
			return command.SetUserStatus{Tenant: u.Tenant, User: u.ID, Status: entity.Disabled}
		},
		"roles changed": func(u *entity.User) command.Command {
			return command.SetUserRoles{Tenant: u.Tenant, User: u.ID, Roles: []entity.Role{entity.Viewer}}
		},
		"tenant disabled": func(u *entity.User) command.Command {
			return command.SetTenantStatus{Tenant: u.Tenant, Status: entity.Disabled}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			w.account(w.tenant, "boss", entity.Owner)
			u := w.account(w.tenant, "alice", entity.Developer)
			w.onPassword = func() {
				if _, err := w.store.Node.Propose(t.Context(), c(u)); err != nil {
					t.Error(err)
				}
			}
			hash := randomHash()
			_, err := w.engine.Login(t.Context(), callFrom("192.0.2.1"), &iam.LoginRequest{
				Tenant: "first", Name: "alice", Password: []byte(goodPassword), Session: hash,
			})
			if fault.Of(err) != fault.Unauthenticated || w.store.View().Session(hash) != nil {
				t.Errorf("got %v, and the session is %v", err, w.store.View().Session(hash))
			}
			if r := w.audit.last.Load(); r.Result != audit.Denied || r.Action != "session.login" {
				t.Errorf("recorded %+v", r)
			}
		})
	}
}

// The least recently used session is evicted at the limit.
func TestSessionsAreBounded(t *testing.T) {
	w := newFixture(t)
	u := w.account(w.tenant, "alice", entity.Viewer)
	first := w.signedIn(u)
	time.Sleep(2 * time.Millisecond) // so that the first is the oldest
	for range 99 {
		w.signedIn(u)
	}
	if _, err := w.login(callFrom("192.0.2.1"), "first", "alice", goodPassword); err != nil {
		t.Fatal(err)
	}
	if n := len(w.store.View().Tenant(w.tenant).Sessions(u.ID)); n != 100 || w.store.View().Session(first.Subject.Session) != nil {
		t.Errorf("%d sessions", n)
	}
}

func TestStolenSession(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := newFixture(t)
	boss := w.callAs(entity.Owner)
	for name, end := range map[string]func(u *entity.User, c *usecase.Call) error{
		"logout": func(_ *entity.User, c *usecase.Call) error { return w.engine.Logout(t.Context(), c) },
		"disabled": func(u *entity.User, _ *usecase.Call) error {
			return errorOf(w.engine.SetUserDisabled(t.Context(), boss, u.ID, true))
		},
		"deleted": func(u *entity.User, _ *usecase.Call) error { return w.engine.DeleteUser(t.Context(), boss, u.ID) },
		"reset": func(u *entity.User, _ *usecase.Call) error {
			return w.engine.ResetPassword(t.Context(), boss, u.ID, []byte(goodPassword))
		},
		"ended by another": func(u *entity.User, _ *usecase.Call) error {
			return w.engine.EndUserSessions(t.Context(), boss, u.ID)
		},
		"ended by himself": func(u *entity.User, c *usecase.Call) error {
			return w.engine.EndSession(t.Context(), w.signedIn(u), iam.SessionID(c.Subject.Session))
		},
		"password changed": func(u *entity.User, _ *usecase.Call) error {
			return w.engine.ChangePassword(t.Context(), w.signedIn(u), []byte(goodPassword), []byte("another horse battery"))
		},
		"idle": func(*entity.User, *usecase.Call) error { w.skipAhead(12*time.Hour + time.Second); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			defer w.clock.Store(0)
			w.skipAhead(2 * time.Second)
			u := w.account(w.tenant, "user of "+name, entity.Viewer)
			c := w.signedIn(u)
			if _, err := w.engine.WhoAmI(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			if err := end(u, callOf(c.Subject)); err != nil {
				t.Fatal(err)
			}
			if w.engine.SessionSubject(c.Subject.Session) != nil {
				t.Error("the token still stands for somebody")
			}
			// A caller that was authenticated just before must also be rejected.
			if _, err := w.engine.WhoAmI(t.Context(), callOf(c.Subject)); fault.Of(err) != fault.Unauthenticated {
				t.Errorf("got %v", err)
			}
		})
	}
}

func errorOf[T any](_ T, err error) error { return err }

// TestRoleChangeAppliesImmediately checks that a role change applies to existing sessions and to writes that were
// already authorized.
func TestRoleChangeAppliesImmediately(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	boss := w.callAs(entity.Owner)
	admin := w.account(w.tenant, "admin", entity.Admin)
	target := w.account(w.tenant, "target", entity.Viewer)
	c := w.signedIn(admin)
	if _, err := listAll(w.engine.Users)(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	w.store.onPropose = func(command.Command) error {
		w.store.onPropose = nil
		return errorOf(w.engine.SetUserRoles(t.Context(), boss, admin.ID, []entity.Role{entity.Viewer}))
	}
	if err := w.engine.DeleteUser(t.Context(), c, target.ID); fault.Of(err) != fault.Unauthenticated || w.currentUser(target.ID) == nil {
		t.Errorf("a right that was lost between decision and change: %v", err)
	}
	if _, err := listAll(w.engine.Users)(t.Context(), callOf(c.Subject)); fault.Of(err) != fault.Forbidden {
		t.Errorf("afterwards: %v", err)
	}
}

func TestTouch(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	u := w.account(w.tenant, "alice", entity.Viewer)
	c := w.signedIn(u)
	hash := c.Subject.Session
	var touches atomic.Int64
	w.store.onPropose = func(cmd command.Command) error {
		if _, ok := cmd.(command.TouchSession); ok {
			touches.Add(1)
		}
		return nil
	}
	use := func(want int64) {
		t.Helper()
		for range 5 {
			if w.engine.SessionSubject(hash) == nil {
				t.Fatal("the session stands for nobody")
			}
		}
		w.engine.WaitBackground()
		if touches.Load() != want {
			t.Errorf("%d writes, want %d", touches.Load(), want)
		}
	}
	use(0)
	w.skipAhead(14 * time.Minute)
	use(0)
	w.skipAhead(2 * time.Minute)
	use(1)
	// An active session outlives the 12-hour idle timeout but not the 7-day lifetime.
	for range 19 {
		w.skipAhead(8 * time.Hour)
		if w.engine.SessionSubject(hash) == nil {
			t.Fatal("a session in use ended")
		}
		w.engine.WaitBackground()
	}
	w.skipAhead(8 * time.Hour)
	w.engine.SessionSubject(hash)
	w.engine.WaitBackground()
	w.store.onPropose = func(command.Command) error { touches.Add(1); return fault.New(fault.LedgerUnavailable, "test", "") }
	before := touches.Load()
	w.skipAhead(time.Hour)
	if w.engine.SessionSubject(hash) == nil {
		t.Error("a write that fails fails the call")
	}
	w.engine.WaitBackground()
	w.engine.SessionSubject(hash)
	w.engine.WaitBackground()
	if touches.Load() != before+1 {
		t.Errorf("%d tries of a write that fails", touches.Load()-before)
	}
}

func TestChangePassword(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	w := newFixture(t)
	u := w.account(w.tenant, "alice", entity.Viewer)
	c, other := w.signedIn(u), w.signedIn(u)
	change := func(current, next string) error {
		w.skipAhead(2 * time.Second)
		return w.engine.ChangePassword(t.Context(), callOf(c.Subject), []byte(current), []byte(next))
	}
	for name, tt := range map[string]struct {
		current, next string
		want          fault.Kind
	}{
		"wrong":     {"wrong horse battery", "another horse battery", fault.Forbidden},
		"too short": {goodPassword, "11 bytes on", fault.Malformed},
		"too long":  {goodPassword, strings.Repeat("x", 1025), fault.Malformed},
	} {
		if err := change(tt.current, tt.next); fault.Of(err) != tt.want {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := change(goodPassword, "twelve bytes"); err != nil {
		t.Fatal(err)
	}
	if w.engine.SessionSubject(c.Subject.Session) == nil || w.engine.SessionSubject(other.Subject.Session) != nil {
		t.Error("the wrong sessions ended")
	}
	if _, err := w.login(callFrom("192.0.2.1"), "first", "alice", goodPassword); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("with the old password: %v", err)
	}
	// A stolen session cannot make unlimited guesses.
	limited := false
	for range 10 {
		limited = limited || fault.Of(change("wrong horse battery", "another horse battery")) == fault.RateLimited
	}
	if !limited {
		t.Error("ten guesses in a row")
	}
	bare, err := w.engine.CreateUser(t.Context(), w.appliance(w.tenant), iam.UserSpec{Name: "bare", Roles: []entity.Role{entity.Viewer}})
	if err != nil {
		t.Fatal(err)
	}
	if err := w.engine.ChangePassword(t.Context(), w.signedIn(bare), []byte("x"), []byte(goodPassword)); fault.Of(err) != fault.Conflict {
		t.Errorf("without a password: %v", err)
	}
	if got := w.currentUser(u.ID).Password; bytes.Contains([]byte(got), []byte("twelve")) {
		t.Error("the password is stored as it is")
	}
}
