package auth

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/usecase"
)

// start is the time at which each test begins.
var start = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// clock is a manually advanced clock.
type clock struct{ at time.Time }

func (c *clock) now() time.Time { return c.at }

// fakeDirectory is a small Authority and Directory: real keys and real rules, in memory.
type fakeDirectory struct {
	setBack bool

	now        func() time.Time
	mu         sync.Mutex
	apps       map[string]*entity.Application
	keys       map[string]ed25519.PrivateKey
	families   map[string]entity.RefreshFamily
	sessions   map[[32]byte]*rbac.Subject
	refreshKey []byte
	derived    int // number of refresh key derivations
	signerErr  error
	revoked    []authn.Revocation
	revokeErr  error
	learn      func() // applies writes that the node has not seen yet
}

func newFakeDirectory(t testing.TB, now func() time.Time) *fakeDirectory {
	t.Helper()
	r := &fakeDirectory{
		now:        now,
		apps:       map[string]*entity.Application{},
		keys:       map[string]ed25519.PrivateKey{},
		families:   map[string]entity.RefreshFamily{},
		sessions:   map[[32]byte]*rbac.Subject{},
		refreshKey: []byte("0123456789abcdef0123456789abcdef"),
	}
	r.add(t, "app_shop_0000000000000001", "tenant-1", "key-1", "user-pii", "general")
	r.add(t, "app_blog_0000000000000002", "tenant-2", "key-2", "general")
	return r
}

func (r *fakeDirectory) add(t testing.TB, id, tenant, keyID string, contexts ...string) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	app := &entity.Application{
		ID: id, Tenant: tenant, Name: "Shop", Team: "platform", Environment: "production",
		Status: entity.Enabled, KeyID: keyID, PublicKey: public,
	}
	for _, c := range contexts {
		app.Grants = append(app.Grants, entity.Grant{Context: c, Encrypt: true, Decrypt: true})
	}
	r.apps[id], r.keys[id] = app, private
}

// change replaces the record of an application by an edited copy.
func (r *fakeDirectory) change(id string, edit func(*entity.Application)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := *r.apps[id]
	edit(&c)
	r.apps[id] = &c
}

func (r *fakeDirectory) Application(id string) *entity.Application {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.apps[id]
}

// RetryCredential returns the original error unless the test has set learn.
func (r *fakeDirectory) RetryCredential(_ context.Context, _ *usecase.Call, refusal error) error {
	if r.learn == nil {
		return refusal
	}
	r.learn()
	return nil
}

func (r *fakeDirectory) SessionSubject(hash [32]byte) *rbac.Subject { return r.sessions[hash] }

func (r *fakeDirectory) IdleSessionSubject(hash [32]byte) *rbac.Subject { return r.sessions[hash] }

func (r *fakeDirectory) ApplicationByCertificate(hash [32]byte) *entity.Application {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.apps {
		if string(a.Certificate) == string(hash[:]) {
			return a
		}
	}
	return nil
}

func (r *fakeDirectory) RevokeToken(_ context.Context, _ *usecase.Call, what authn.Revocation) error {
	r.revoked = append(r.revoked, what)
	if f, ok := r.families[what.Family]; ok && f.Tenant == what.Tenant {
		f.Revoked = true
		r.families[what.Family] = f
	}
	delete(r.sessions, what.Session)
	return r.revokeErr
}

func (r *fakeDirectory) AccessSigner(_ context.Context, id string) (crypto.Signer, string, error) {
	if r.signerErr != nil {
		return nil, "", r.signerErr
	}
	return r.keys[id], r.apps[id].KeyID, nil
}

func (r *fakeDirectory) RefreshKey(context.Context) (sensitive.Bytes, error) {
	r.derived++
	return sensitive.Copy(r.refreshKey), nil
}

func (r *fakeDirectory) StartRefresh(_ context.Context, _ *usecase.Call, f entity.RefreshFamily) error {
	r.families[f.ID] = f
	return nil
}

func (r *fakeDirectory) RotateRefresh(_ context.Context, _ *usecase.Call, c authn.RefreshRotation) error {
	f, ok := r.families[c.Family]
	if !ok || f.Revoked || r.now().UnixMilli() >= f.ExpiresAt {
		return fault.New(fault.Unauthenticated, "rotate", "")
	}
	if f.Hash != c.Presented {
		f.Revoked = true
		r.families[c.Family] = f
		return fault.New(fault.Unauthenticated, "rotate", "")
	}
	f.Hash, f.ExpiresAt = c.Next, c.ExpiresAt.UnixMilli()
	f.Generation++
	r.families[c.Family] = f
	return nil
}

const shop, blog = "app_shop_0000000000000001", "app_blog_0000000000000002"

func (r *fakeDirectory) ClockSetBack() bool { return r.setBack }

// fixture is a Verifier and an Issuer over one set of records and one clock.
type fixture struct {
	*fakeDirectory
	clock    *clock
	verifier *Verifier
	issuer   *Issuer
}

func newFixture(t testing.TB) *fixture {
	t.Helper()
	c := &clock{at: start}
	f := &fixture{fakeDirectory: newFakeDirectory(t, c.now), clock: c}
	var err error
	if f.verifier, err = NewVerifier(VerifierConfig{Directory: f.fakeDirectory, Now: f.clock.now}); err != nil {
		t.Fatal(err)
	}
	if f.issuer, err = NewIssuer(f.fakeDirectory, f.clock.now); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fixture) accessToken(t testing.TB, id string) string {
	t.Helper()
	token, _, err := f.issuer.IssueAccess(t.Context(), f.Application(id))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func (f *fixture) refreshToken(t testing.TB, id string) string {
	t.Helper()
	token, _, err := f.issuer.StartRefresh(t.Context(), &usecase.Call{}, f.Application(id))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// forge signs a header and claims. Both are raw strings so that tests can build malformed tokens.
func forge(t testing.TB, head, body string, method jwt.SigningMethod, key any) string {
	t.Helper()
	text := base64.RawURLEncoding.EncodeToString([]byte(head)) + "." + base64.RawURLEncoding.EncodeToString([]byte(body))
	signature, err := method.Sign(text, key)
	if err != nil {
		t.Fatal(err)
	}
	return text + "." + base64.RawURLEncoding.EncodeToString(signature)
}

// goodHeader and goodClaims form a valid access token for shop. The edit argument of goodClaims overrides claims; a nil
// value removes one.
const goodHeader = `{"alg":"EdDSA","kid":"key-1","typ":"JWT"}`

func goodClaims(t testing.TB, edit map[string]any) string {
	t.Helper()
	return claimsText(t, map[string]any{
		"iss": "cryptoserve", "sub": shop, "aud": "cryptoserve-api", "iat": start.Unix(), "exp": start.Add(time.Hour).Unix(),
		"type": "access", "tid": "tenant-1", "jti": "1", "contexts": []string{"user-pii"},
	}, edit)
}

func claimsText(t testing.TB, base, edit map[string]any) string {
	t.Helper()
	for name, value := range edit {
		if value == nil {
			delete(base, name)
		} else {
			base[name] = value
		}
	}
	text, err := json.Marshal(base)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// wantUnauthenticated fails the test unless err is fault.Unauthenticated with the generic detail and, if reason is not
// nil, that cause.
func wantUnauthenticated(t testing.TB, err, reason error) {
	t.Helper()
	if !errors.Is(err, fault.Unauthenticated) {
		t.Fatalf("error is %v, want unauthenticated", err)
	}
	var e *fault.Error
	if !errors.As(err, &e) || e.Detail != Detail || len(e.Fields) != 0 {
		t.Errorf("the refusal reads %q, want the one detail", e.Detail)
	}
	if reason != nil && !errors.Is(err, reason) {
		t.Errorf("refused because of %v, want %v", e.Err, reason)
	}
}

func segments(token string) (head, body, signature string) {
	parts := strings.Split(token, ".")
	return parts[0], parts[1], parts[2]
}

func (*fakeDirectory) OpaqueSubject([32]byte) (*rbac.Subject, error) {
	return nil, unauthenticated(authn.CauseTokenUnknown)
}

func (r *fakeDirectory) SecretIDSubject(hash [32]byte) (*rbac.Subject, error) {
	return r.OpaqueSubject(hash)
}
