package testbed

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

const DirectoryPassword = "directory password"

// FakeDirectory has one user, who logs in as "bob" or "bob@corp". The tests of api/server/signin/ldap use real servers.
type FakeDirectory struct {
	User     users.DirectoryUser
	Outage   error
	Received []string // names and passwords
	Reported []string
}

func (f *FakeDirectory) Problems() []string { return f.Reported }

func (f *FakeDirectory) Authenticate(_ context.Context, name string, password []byte) (users.DirectoryUser, error) {
	f.Received = append(f.Received, name, string(password))
	switch {
	case !strings.HasPrefix(users.FoldName(name), "bob"):
		return users.DirectoryUser{Denied: "user"}, f.Outage
	case string(password) != DirectoryPassword:
		return users.DirectoryUser{Denied: "password", Name: f.User.Name}, f.Outage
	}
	return f.User, f.Outage
}

func (f *FakeDirectory) Lookup(_ context.Context, subjects []string) ([]users.DirectoryUser, error) {
	if f.Outage != nil {
		return nil, f.Outage
	}
	return slices.Repeat([]users.DirectoryUser{f.User}, len(subjects)), nil
}

// UseDirectory configures a provider, which like one on a restarted node has no record of earlier checks.
func (w *Fixture) UseDirectory(f *FakeDirectory) *users.DirectoryProvider {
	d := &users.DirectoryProvider{
		Name: "corp", Tenant: "first", Directory: f, Rules: users.ProviderRules{ManagesRoles: true},
		CheckInterval: time.Minute, OutageGrace: time.Hour,
	}
	w.Engine.Users.SetDirectories([]*users.DirectoryProvider{d})
	return d
}

// Now returns the fixture's current time.
func (w *Fixture) Now() time.Time {
	if at := w.Frozen.Load(); at != 0 {
		return time.Unix(0, at)
	}
	return time.Now().Add(time.Duration(w.Clock.Load()))
}

// UserNamed creates a user with a session in the fixture's tenant and returns a call by that user.
func (w *Fixture) UserNamed(name string, roles ...entity.Role) *usecase.Call {
	w.T.Helper()
	user, err := w.Engine.Users.CreateUser(w.T.Context(), w.Appliance(w.Tenant), users.UserSpec{Name: name, Roles: roles})
	if err != nil {
		w.T.Fatal(err)
	}
	hash := sha256.Sum256([]byte(user.ID))
	session := entity.Session{Hash: hash, User: user.ID, Tenant: w.Tenant, CreatedAt: w.Now().UnixMilli(), ExpiresAt: 1 << 60}
	if err := w.Engine.Users.StartSession(w.T.Context(), w.Appliance(w.Tenant), session); err != nil {
		w.T.Fatal(err)
	}
	return CallOf(&rbac.Subject{Kind: rbac.KindUser, ID: user.ID, Tenant: w.Tenant, Session: hash})
}

// BeforeNext runs act just before the engine proposes its next command.
func (w *Fixture) BeforeNext(act func()) {
	w.Store.OnPropose = func(command.Command) error {
		w.Store.OnPropose = nil
		act()
		return nil
	}
}

func (w *Fixture) Rotations(context string) uint32 {
	return w.Store.Node.View().Tenant(w.Tenant).Context(context).Versions
}

func SetRoles(c *usecase.Call, roles ...entity.Role) command.Command {
	return command.SetUserRoles{Tenant: c.Subject.Tenant, User: c.Subject.ID, Roles: roles}
}

func (w *Fixture) NewDevice() (*entity.Device, [32]byte) {
	w.T.Helper()
	hash := RandomHash()
	d, err := w.Engine.Users.CreateDevice(w.T.Context(), CallFrom("192.0.2.9"), hash, "cryptoserve on laptop")
	if err != nil {
		w.T.Fatal(err)
	}
	return d, hash
}

const Corp = "https://id.example.org"

func (w *Fixture) SignIn(edit func(*users.Identity)) (users.SessionInfo, error) {
	who := &users.Identity{Provider: "corp", Tenant: "first", Issuer: Corp, Subject: "s-1", Email: "alice@example.org", Name: "Alice"}
	if edit != nil {
		edit(who)
	}
	return w.Engine.Users.SignIn(w.T.Context(), CallFrom("192.0.2.5"), who, RandomHash())
}

const GoodPassword = "correct horse battery"

// GoodPasswordHash is the result of users.HashPassword for GoodPassword. Computing it would delay every test
// binary and each of its PKCS#11 helper processes.
const GoodPasswordHash = "$pbkdf2-sha256$i=600000$TeWjPocCsvJVUta0+YlAyw$KsOKAyraI0lWl6YHip3Utte3wF2rpBn8Cns2Z/Od1HE" // #nosec G101 -- for tests

// FormerPasswordHash is a hash of GoodPassword as release 1.6.0 stored it.
const FormerPasswordHash = "$argon2id$v=19$m=65536,t=3,p=4$gTtmgbFUW8ilGZalu0uj4w$sAQZWfdGIWPCPjETpFSUwBzPeoHRre4Jiyfpk8xfUBI" // #nosec G101 -- for tests

// Account creates a user with GoodPassword, reusing the precomputed hash.
func (w *Fixture) Account(tenant, name string, roles ...entity.Role) *entity.User {
	w.T.Helper()
	return w.accountWithHash(tenant, name, GoodPasswordHash, roles)
}

// FormerAccount is like Account, with FormerPasswordHash.
func (w *Fixture) FormerAccount(tenant, name string, roles ...entity.Role) *entity.User {
	w.T.Helper()
	return w.accountWithHash(tenant, name, FormerPasswordHash, roles)
}

func (w *Fixture) accountWithHash(tenant, name, hash string, roles []entity.Role) *entity.User {
	w.T.Helper()
	var id [8]byte
	rand.Read(id[:])
	u := entity.User{
		ID: fmt.Sprintf("user_%x", id), Tenant: tenant, Name: name, Roles: roles, Status: entity.Enabled,
		CreatedAt: time.Now().UnixMilli(), Password: hash,
	}
	if _, err := w.Store.Node.Propose(w.T.Context(), command.CreateUser{User: u}); err != nil {
		w.T.Fatal(err)
	}
	return &u
}

// SignedIn returns a call of a user with a new session.
func (w *Fixture) SignedIn(u *entity.User) *usecase.Call {
	w.T.Helper()
	now := time.Now().Add(time.Duration(w.Clock.Load()))
	s := entity.Session{
		Hash: RandomHash(), User: u.ID, Tenant: u.Tenant, CreatedAt: now.UnixMilli(), ExpiresAt: now.Add(usecase.SessionLifetime).UnixMilli(),
	}
	if _, err := w.Store.Node.Propose(w.T.Context(), command.CreateSession{Session: s}); err != nil {
		w.T.Fatal(err)
	}
	subject := w.Engine.Authn.SessionSubject(s.Hash)
	if subject == nil {
		w.T.Fatal("the session has no subject")
	}
	return CallOf(subject)
}

// CallAs returns a call of a new user with one role.
func (w *Fixture) CallAs(role entity.Role) *usecase.Call {
	return w.SignedIn(w.Account(w.Tenant, "a "+string(role), role))
}

// RandomHash returns the hash of a new token.
func RandomHash() (hash [32]byte) {
	rand.Read(hash[:])
	return hash
}

func CallFrom(address string) *usecase.Call {
	return &usecase.Call{RequestID: "r1", Source: address, Start: time.Now()}
}

func (w *Fixture) Login(c *usecase.Call, tenant, name, pass string) (users.SessionInfo, error) {
	return w.Engine.Users.Login(w.T.Context(), c, &users.LoginRequest{Tenant: tenant, Name: name, Password: []byte(pass), Session: RandomHash()})
}

// SkipAhead advances the engine's clock.
func (w *Fixture) SkipAhead(d time.Duration) { w.Clock.Add(int64(d)) }

// WatchAudit collects subsequent audit records.
func (w *Fixture) WatchAudit() *[]audit.Record {
	var list []audit.Record
	w.Audit.OnAppend = func(r *audit.Record) { list = append(list, *r) }
	return &list
}

func (w *Fixture) CurrentUser(id string) *entity.User {
	return w.Store.View().Tenant(w.Tenant).User(id)
}

func ErrorOf[T any](_ T, err error) error { return err }

// RelyingParty is the DNS name of fixtures that use passkeys.
const RelyingParty = "keys.example.org"

// PasskeyOf is a passkey that an authenticator would have created.
func PasskeyOf(credential string) entity.Passkey {
	return entity.Passkey{Name: "phone", Credential: []byte(credential), PublicKey: []byte("key of " + credential), Algorithm: algs.ECDSAP256}
}
