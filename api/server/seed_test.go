package server_test

import (
	"context"
	"net/url"
	"sync"
	"testing"

	"cryptoserve/api/server/auth"
	"cryptoserve/api/server/signin"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/crypto/password"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/usecase"
)

// The users of the seed. Each has one session.
const (
	alice = "user_1" // may do everything
	bob   = "user_2" // the second approver
	carol = "user_3" // a viewer
	dave  = "user_4" // a developer who lacks the required passkey and is denied most operations
)

const (
	userPassword  = "pässword of mine"
	passkeyOrigin = "https://" + enginetest.RelyingParty
)

// seed is the state that every fixture starts with. It is created once, and tests must not modify it.
type seed struct {
	snapshot enginetest.Snapshot
	app      *entity.Application // may use the contexts user-pii and strict
	token    string              // an access token of app
	keyID    string              // the active version of user-pii
	ids      map[string]string   // the random IDs, by name
}

var seedCache struct {
	sync.Mutex
	*seed
}

func sharedSeed(tb testing.TB) *seed {
	tb.Helper()
	seedCache.Lock()
	defer seedCache.Unlock()
	if seedCache.seed == nil {
		seedCache.seed = newSeed(tb)
	}
	return seedCache.seed
}

func newSeed(tb testing.TB) *seed {
	tb.Helper()
	f := &fixture{Node: enginetest.New(tb), seed: &seed{ids: map[string]string{}}, tb: tb}
	f.AddMember(2)
	f.AddMember(3)
	f.seedUsers()
	f.app = f.CreateApplication(enginetest.TenantID, "shop",
		contexts.ContextSpec{Name: "user-pii", Description: "people", ClientKeySeconds: 60},
		contexts.ContextSpec{Name: "strict", Consistency: entity.Strict})
	f.keyID = f.tenant().Context("user-pii").ActiveKey
	f.ids["tenant"], f.ids["app"], f.ids["user-pii-1"] = enginetest.TenantID, f.app.ID, f.keyID
	f.seedKeys()
	issuer, err := auth.NewIssuer(f.Engine.Authn, f.Clock.Now)
	f.Check(err)
	f.token, _, err = issuer.IssueAccess(tb.Context(), f.app)
	f.Check(err)
	f.snapshot = f.State.Snapshot()
	return f.seed
}

func (f *fixture) seedUsers() {
	cheap := &kdf.Cost{Iterations: kdf.MinIterations}
	hash, err := password.Hash(f.tb.Context(), algs.PBKDF2SHA256, []byte(userPassword), cheap)
	f.Check(err)
	for _, u := range []entity.User{
		{ID: alice, Name: "alice", Email: "alice@example.org", DisplayName: "Alice", Roles: []entity.Role{
			entity.Owner, entity.Operator, entity.Backup,
		}},
		{ID: bob, Name: "bob", Roles: []entity.Role{entity.Owner}},
		{ID: carol, Name: "carol", Roles: []entity.Role{entity.Viewer}},
		{ID: dave, Name: "dave", Roles: []entity.Role{entity.Developer}},
	} {
		u.Password = hash
		f.AddUser(u)
	}
	f.changeSettings(func(s *entity.Settings) { s.PasskeyRoles = []entity.Role{entity.Developer} })
}

// seedAlgorithms names a key for each purpose.
var seedAlgorithms = map[string]string{
	"invoices": "Ed25519", "tags": "KMAC128", "capsules": "ML-KEM-768", "handshakes": "X25519",
	"letters": "HPKE-X25519-SHA256-AES256GCM",
}

// seedKeys creates the keys of seedAlgorithms. The key invoices has two versions.
func (f *fixture) seedKeys() {
	for name, algorithm := range seedAlgorithms {
		spec := namedkeys.KeySpec{Name: name, Context: "user-pii", Algorithm: algorithm, Description: "for " + name}
		key, err := f.Engine.NamedKeys.CreateKey(f.tb.Context(), enginetest.UserCall(alice), spec)
		f.Check(err)
		f.ids[name+"-1"] = key.Record.ActiveKey
	}
	key, err := f.Engine.NamedKeys.RotateKey(f.tb.Context(), enginetest.UserCall(alice), "invoices")
	f.Check(err)
	f.ids["invoices-2"] = key.Record.ActiveKey
}

// changeSettings changes the tenant's settings directly in the replicated state.
func (f *fixture) changeSettings(edit func(*entity.Settings)) {
	f.tb.Helper()
	settings := *f.tenant().Record().EffectiveSettings()
	settings.Revision++
	edit(&settings)
	f.Apply(command.ChangeSettings{Tenant: enginetest.TenantID, Settings: settings})
}

// requireApproval turns on dual control for an operation.
func (f *fixture) requireApproval(act entity.ApprovalAction) {
	f.changeSettings(func(s *entity.Settings) { s.Approvals = []entity.ApprovalRule{{Act: act, Approvers: 1}} })
}

var sessionToken = enginetest.SessionToken

// appCall returns a call of the application, for tests that use the engine directly.
func (f *fixture) appCall() *usecase.Call {
	return &usecase.Call{Subject: &rbac.Subject{
		Kind: rbac.KindApplication, ID: f.app.ID, Tenant: f.app.Tenant, Credential: f.app.KeyID,
	}}
}

// signedLogs is a stub for the nodes' notaries. Its results echo the request.
type signedLogs struct{}

// cachedCheckpoint simulates a file cached by a notary. It has enough spare capacity to be misused as a response buffer.
var cachedCheckpoint = append(make([]byte, 0, 1024), "checkpoint"...)

var errNoLog = fault.New(fault.NotFound, "test", "there is no such log")

func (signedLogs) Prove(_ context.Context, of audit.Receipt) ([]byte, error) {
	if of.Node != enginetest.NodeID {
		return nil, errNoLog
	}
	return []byte("proof of " + of.String()), nil
}

func (signedLogs) File(_ context.Context, node, path string) ([]byte, error) {
	switch {
	case node != enginetest.NodeID:
		return nil, errNoLog
	case path == "checkpoint":
		return cachedCheckpoint, nil
	default:
		return []byte("file " + path), nil
	}
}

// stubProvider is a stub identity provider that signs everyone in as Erin.
type stubProvider struct{}

func (stubProvider) Providers() []signin.Info {
	return []signin.Info{{Name: "corp", Preset: signin.OIDC, DisplayName: "Corp"}}
}

func (stubProvider) Begin(_ context.Context, name string, o signin.BeginOptions) (string, signin.State, error) {
	if name != "corp" {
		return "", signin.State{}, fault.New(fault.NotFound, "test", "there is no such provider")
	}
	return "https://id.example.org/" + name + "?to=" + url.QueryEscape(o.Redirect), signin.State{}, nil
}

func (stubProvider) Finish(_ context.Context, name string, q url.Values, cookie string) (signin.Identity, string,
	error) {
	return signin.Identity{
		Provider: name, Tenant: "default", Issuer: "https://id.example.org", Subject: q.Get("code") + cookie,
		Email:         "erin@example.org",
		EmailVerified: true, Name: "Erin", Roles: []string{"viewer"},
	}, "/here", nil
}
