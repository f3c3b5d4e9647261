//go:build !race

package systemtest

import (
	"bytes"
	bigendian "encoding/binary"
	"encoding/json"
	"net/http"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/apitest"
	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

const (
	applicationsPath = "/api/v1/applications"
	registerPath     = applicationsPath + "/sdk/register"
	policiesPath     = "/api/v1/policies"
	versionsPath     = "/api/v1/key-versions/"
	settingsPath     = "/api/v1/settings"
)

// contextKinds covers contexts with an authenticated header, an unauthenticated header, and an encapsulated key.
var contextKinds = []wire.CreateContextRequest{
	{Name: "plain"},
	{Name: "three", Format: 3, Derivation: "deterministic"},
	{Name: "hybrid", Algorithm: string(algs.AES256GCMMLKEM768)},
}

// vulnerabilityFixture is a running node with a second tenant and a user for each role.
type vulnerabilityFixture struct {
	*daemon

	app, owner, blue *caller
	sessions         map[entity.Role]string
}

// in returns a copy of the fixture that reports failures to the subtest t.
func (h *vulnerabilityFixture) in(t *testing.T) *vulnerabilityFixture {
	d := *h.daemon
	d.t = t
	return &vulnerabilityFixture{daemon: &d, app: d.with(h.app.token), owner: d.with(h.owner.token), blue: d.with(h.blue.token), sessions: h.sessions}
}

func (h *vulnerabilityFixture) user(r entity.Role) *caller { return h.with(h.sessions[r]) }

// TestUpstreamVulnerabilities checks that the vulnerabilities of upstream CryptoServe are absent. Each subtest first
// shows that the permitted form of the request works, to rule out rejection for an unrelated reason.
func TestUpstreamVulnerabilities(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	h := &vulnerabilityFixture{daemon: d, app: d.as("app.token"), owner: d.as("owner.token"), sessions: map[entity.Role]string{}}
	tenant := postCreated[wire.InvitedTenant](h.owner, "/api/v1/tenants", wire.CreateTenantRequest{Name: "blue"})
	h.blue = d.with(acceptInvitation(t, d, tenant.InvitationCode, "blue-owner"))
	for _, r := range entity.Roles {
		code := postCreated[wire.InvitationResponse](h.owner, "/api/v1/invitations", wire.CreateInvitationRequest{Roles: []string{string(r)}}).Code
		h.sessions[r] = acceptInvitation(t, d, code, "holes-"+string(r))
	}
	for _, hole := range []struct {
		name string
		try  func(*vulnerabilityFixture, *testing.T)
	}{
		{"1 scope escape by an edited context", (*vulnerabilityFixture).scopeEscape},
		{"2 decryption across tenants", (*vulnerabilityFixture).acrossTenants},
		{"4 key bundle", (*vulnerabilityFixture).keyBundle},
		{"6 playground", (*vulnerabilityFixture).playground},
		{"7 policy administration", (*vulnerabilityFixture).policyAdministration},
		{"8 self-service scope", (*vulnerabilityFixture).selfService},
		{"refresh token used twice", (*vulnerabilityFixture).refreshTwice},
		{"revoked access token", (*vulnerabilityFixture).revokedAccess},
		{"roles are enforced for a viewer", (*vulnerabilityFixture).viewer},
	} {
		t.Run(hole.name, func(t *testing.T) { hole.try(h.in(t), t) })
	}
	t.Run("3 keys without a secret", keysWithoutSecret)
	t.Run("5 state in memory", stateInMemory)
}

// createApplication creates an application with grants for contexts.
func createApplication(c *caller, name string, contexts ...string) (wire.IssuedApplication, *caller) {
	c.d.t.Helper()
	in := wire.CreateApplicationRequest{Name: name, Grants: grantsFor(contexts...)}
	app := postCreated[wire.IssuedApplication](c, applicationsPath, in)
	return app, c.d.with(app.AccessToken)
}

func grantsFor(contexts ...string) []wire.Grant {
	grants := []wire.Grant{}
	for _, name := range contexts {
		grants = append(grants, wire.Grant{Context: name, Encrypt: true, Decrypt: true})
	}
	return grants
}

// rewritten replaces text in a frame's header. The result still parses, so a rejection is not a parse error.
func rewritten(t *testing.T, frame []byte, oldNew ...string) []byte {
	t.Helper()
	n := int(bigendian.BigEndian.Uint16(frame))
	header := string(frame[2 : 2+n])
	for i := 0; i < len(oldNew); i += 2 {
		if !strings.Contains(header, oldNew[i]) {
			t.Fatalf("%s is not in the header %s", oldNew[i], header)
		}
		header = strings.Replace(header, oldNew[i], oldNew[i+1], 1)
	}
	out := bigendian.BigEndian.AppendUint16(nil, uint16(len(header)))
	out = append(append(out, header...), frame[2+n:]...)
	if _, err := envelope.Parse(out); err != nil {
		t.Fatalf("the edited frame does not parse: %v: %s", err, header)
	}
	return out
}

func decryptRequest(context string, frame []byte) wire.DecryptRequest {
	return wire.DecryptRequest{Context: context, Ciphertext: frame}
}

func contextField(name string) string { return `"ctx":"` + name + `"` }

func keyField(id string) string { return `"kid":"` + id + `"` }

// cannotRefresh checks that a refresh token is rejected.
func (c *caller) cannotRefresh(token string) {
	c.d.t.Helper()
	c.requireProblem(http.StatusUnauthorized, "unauthenticated", http.MethodPost, refreshPath, wire.RefreshRequest{RefreshToken: token})
}

// requireUndecryptable checks that every route that accepts frames rejects frame with the same generic error.
func requireUndecryptable(c *caller, context string, frame []byte) {
	c.d.t.Helper()
	for _, path := range []string{decryptPath, cryptoPath + "rewrap"} {
		c.requireProblem(http.StatusBadRequest, "decrypt-failed", http.MethodPost, path, decryptRequest(context, frame))
	}
	items := wire.BatchDecryptRequest{Context: context, Items: []wire.BatchDecryptItem{{Ciphertext: frame}}}
	for _, path := range []string{"batch/decrypt", "batch/rewrap"} {
		status, _, raw := c.do(http.MethodPost, cryptoPath+path, items)
		var out wire.BatchDecryptResponse
		if err := json.Unmarshal(raw, &out); err != nil || status != http.StatusOK || out.Succeeded != 0 || len(out.Results) != 1 ||
			out.Results[0].Error == nil || out.Results[0].Error.Code != "decrypt-failed" || out.Results[0].Plaintext != nil {
			c.d.t.Errorf("%s: %d %s, want one item that is decrypt-failed", path, status, raw)
		}
	}
}

// requireStreamUndecryptable is requireUndecryptable for the frame of a stream.
func requireStreamUndecryptable(c *caller, context string, frame []byte) {
	c.d.t.Helper()
	status, raw := c.stream(decryptPath+"?context="+context, frame)
	if status != http.StatusBadRequest || !bytes.Contains(raw, []byte(`"code":"decrypt-failed"`)) {
		c.d.t.Errorf("a stream in %s: %d %s", context, status, raw)
	}
}

// streamed encrypts a stream in a context and verifies that it decrypts.
func streamed(c *caller, context, text string) []byte {
	c.d.t.Helper()
	status, frame := c.stream(encryptPath+"?context="+context, []byte(text))
	if status != http.StatusOK {
		c.d.t.Fatalf("encrypt a stream in %s: %d %s", context, status, frame)
	}
	if status, raw := c.stream(decryptPath+"?context="+context, frame); status != http.StatusOK || string(raw) != text {
		c.d.t.Errorf("decrypt a stream in %s: %d %q", context, status, raw)
	}
	return frame
}

// scopeEscape covers an upstream flaw: an application could decrypt another context's frames by writing its own context
// into the header.
func (h *vulnerabilityFixture) scopeEscape(t *testing.T) {
	var open, all []string
	for _, kind := range contextKinds {
		for _, name := range []string{"closed-" + kind.Name, "open-" + kind.Name} {
			in := kind
			in.Name = name
			postCreated[wire.Context](h.owner, contextsPath, in)
			all = append(all, name)
		}
		open = append(open, "open-"+kind.Name)
	}
	_, narrow := createApplication(h.owner, "holes-narrow", open...)
	_, wide := createApplication(h.owner, "holes-wide", all...)
	for _, kind := range contextKinds {
		closed, open := "closed-"+kind.Name, "open-"+kind.Name
		secret, own := wide.encrypt(closed, "secret"), narrow.encrypt(open, "own")
		wide.requireDecrypts(closed, secret.Ciphertext, "secret")
		narrow.requireDecrypts(open, own.Ciphertext, "own")

		narrow.requireProblem(http.StatusForbidden, "forbidden", http.MethodPost, decryptPath, decryptRequest(closed, secret.Ciphertext))
		requireUndecryptable(narrow, open, secret.Ciphertext)
		wide.requireProblem(http.StatusBadRequest, "context-mismatch", http.MethodPost, decryptPath, decryptRequest(open, secret.Ciphertext))
		for _, c := range []*caller{narrow, wide} {
			requireUndecryptable(c, open, rewritten(t, secret.Ciphertext, contextField(closed), contextField(open)))
			requireUndecryptable(c, open, rewritten(t, secret.Ciphertext, contextField(closed), contextField(open), keyField(secret.KeyID), keyField(own.KeyID)))
			requireUndecryptable(c, open, rewritten(t, own.Ciphertext, keyField(own.KeyID), keyField(secret.KeyID)))
		}
	}
	stream := streamed(wide, "closed-plain", "secret")
	streamed(narrow, "open-plain", "own")
	requireStreamUndecryptable(narrow, "open-plain", stream)
	edited := rewritten(t, stream, contextField("closed-plain"), contextField("open-plain"))
	requireStreamUndecryptable(narrow, "open-plain", edited)
	requireStreamUndecryptable(wide, "open-plain", edited)
}

// acrossTenants covers an upstream flaw: keys were looked up by ID regardless of tenant.
func (h *vulnerabilityFixture) acrossTenants(t *testing.T) {
	var names []string
	for _, kind := range contextKinds {
		in := kind
		in.Name = "cross-" + kind.Name
		postCreated[wire.Context](h.owner, contextsPath, in)
		postCreated[wire.Context](h.blue, contextsPath, in)
		names = append(names, in.Name)
	}
	_, mine := createApplication(h.owner, "holes-cross", names...)
	_, theirs := createApplication(h.blue, "holes-cross", names...)
	for _, context := range names {
		a, b := mine.encrypt(context, "mine"), theirs.encrypt(context, "theirs")
		mine.requireDecrypts(context, a.Ciphertext, "mine")
		theirs.requireDecrypts(context, b.Ciphertext, "theirs")
		requireUndecryptable(theirs, context, a.Ciphertext)
		requireUndecryptable(mine, context, b.Ciphertext)
		requireUndecryptable(theirs, context, rewritten(t, a.Ciphertext, keyField(a.KeyID), keyField(b.KeyID)))
		requireUndecryptable(theirs, context, rewritten(t, b.Ciphertext, keyField(b.KeyID), keyField(a.KeyID)))
	}
	a := streamed(mine, "cross-plain", "mine")
	streamed(theirs, "cross-plain", "theirs")
	requireStreamUndecryptable(theirs, "cross-plain", a)

	kem := wire.CreateKeyRequest{Name: "cross-kem", Context: "cross-plain", Algorithm: string(algs.MLKEM768)}
	versions := map[*caller]string{}
	for app, admin := range map[*caller]*caller{mine: h.owner, theirs: h.blue} {
		versions[app] = postCreated[wire.Key](admin, keysPath, kem).KeyID
	}
	sent := requestOK[wire.EncapsulateResponse](mine, http.MethodPost, cryptoPath+"kem/encapsulate", wire.EncapsulateRequest{Key: "cross-kem"})
	in := wire.DecapsulateRequest{Key: "cross-kem", KeyID: versions[mine], Ciphertext: sent.Ciphertext}
	got := requestOK[wire.DecapsulateResponse](mine, http.MethodPost, cryptoPath+"kem/decapsulate", in)
	if !bytes.Equal(got.SharedSecret, sent.SharedSecret) {
		t.Error("the tenant's own application gets another secret")
	}
	foreign, _, _ := theirs.do(http.MethodPost, cryptoPath+"kem/decapsulate", in)
	in.KeyID = "key_cross-kem_0000000000000000"
	if absent, _, _ := theirs.do(http.MethodPost, cryptoPath+"kem/decapsulate", in); foreign != absent || foreign < 400 {
		t.Errorf("decapsulate with another tenant's version: %d, with one that nobody has: %d", foreign, absent)
	}
	in.KeyID = ""
	other := requestOK[wire.DecapsulateResponse](theirs, http.MethodPost, cryptoPath+"kem/decapsulate", in)
	if bytes.Equal(other.SharedSecret, sent.SharedSecret) || other.KeyID != versions[theirs] {
		t.Error("the key of the same name in another tenant gives the same secret")
	}
}

// playground covers an upstream flaw: any logged-in user could decrypt any data.
func (h *vulnerabilityFixture) playground(t *testing.T) {
	frame := h.app.encrypt("user-pii", "secret").Ciphertext
	h.app.requireDecrypts("user-pii", frame, "secret")
	stream := streamed(h.app, "user-pii", "secret")
	document, err := apitest.Load()
	if err != nil {
		t.Fatal(err)
	}
	tried := 0
	callers := map[string]*caller{"owner, operator and auditor": h.owner}
	for _, r := range entity.Roles {
		callers[string(r)] = h.user(r)
		requestOK[wire.WhoAmIResponse](callers[string(r)], http.MethodGet, "/api/v1/session", nil) // the session is valid
	}
	for name, c := range callers {
		for _, op := range document.Operations() {
			if !strings.HasPrefix(op.Path, cryptoPath) {
				continue
			}
			var body any
			switch op.ID {
			case "encrypt":
				body = wire.EncryptRequest{Context: "user-pii", Plaintext: []byte("x")}
			case "decrypt", "rewrap":
				body = decryptRequest("user-pii", frame)
			default:
				schema, err := document.RequestSchema(op.Method, op.Path)
				if err != nil {
					t.Fatal(err)
				}
				body = sample(t, "", schema)
			}
			tried++
			c.requireProblem(http.StatusForbidden, "forbidden", op.Method, op.Path, body)
		}
		for path, data := range map[string][]byte{encryptPath: []byte("x"), decryptPath: stream} {
			if status, raw := c.stream(path+"?context=user-pii", data); status != http.StatusForbidden {
				t.Errorf("stream to %s as %s: %d %s", path, name, status, raw)
			}
		}
		for _, path := range []string{"/api/v1/playground/encrypt", "/api/v1/playground/decrypt", "/api/v1/admin/playground/decrypt"} {
			c.requireProblem(http.StatusNotFound, "not-found", http.MethodPost, path, decryptRequest("user-pii", frame))
		}
	}
	if tried < 20*len(callers) {
		t.Errorf("only %d requests were tried", tried)
	}
}

// attempt is a request that some caller may make and others may not.
type attempt struct {
	method, path string
	body         any
}

// requireDeniedThenAllowed checks that the request fails with status and code for each of others, and then succeeds for
// may.
func (a attempt) requireDeniedThenAllowed(status int, code string, may *caller, others ...*caller) {
	may.d.t.Helper()
	for _, c := range others {
		c.requireProblem(status, code, a.method, a.path, a.body)
	}
	if got, _, raw := may.do(a.method, a.path, a.body); got >= 300 {
		may.d.t.Errorf("%s %s, by one who may: %d %s", a.method, a.path, got, raw)
	}
}

// policyAdministration covers an upstream flaw: any application token could change all policies.
func (h *vulnerabilityFixture) policyAdministration(t *testing.T) {
	_, blueApp := createApplication(h.blue, "holes-policies")
	spec := wire.PolicySpec{Expression: "true", Enforcement: "none"}
	changed := wire.PolicySpec{Expression: "false", Enforcement: "enforce", Contexts: []string{"default"}, Operations: []string{"crypto.encrypt"}}
	mine := policiesPath + "/holes"
	attempt{http.MethodPost, policiesPath, wire.CreatePolicyRequest{Name: "holes", PolicySpec: spec}}.
		requireDeniedThenAllowed(http.StatusForbidden, "forbidden", h.owner, h.app, blueApp)
	for _, a := range []attempt{
		{http.MethodGet, policiesPath, nil},
		{http.MethodGet, "/api/v1/policy-defaults", nil},
		{http.MethodPost, policiesPath + "/test", wire.PolicyTestRequest{Context: "default", Operation: "crypto.encrypt"}},
		{http.MethodGet, mine, nil},
	} {
		a.requireDeniedThenAllowed(http.StatusForbidden, "forbidden", h.owner, h.app, blueApp)
	}

	// Another tenant's owner has the same permissions but cannot see this policy.
	attempt{http.MethodGet, mine, nil}.requireDeniedThenAllowed(http.StatusNotFound, "not-found", h.owner, h.blue)
	theirs := wire.CreatePolicyRequest{Name: "holes-blue", PolicySpec: wire.PolicySpec{Expression: "false", Enforcement: "enforce"}}
	postCreated[wire.Policy](h.blue, policiesPath, theirs)
	if list := requestOK[wire.PoliciesResponse](h.blue, http.MethodGet, policiesPath, nil); len(list.Policies) != 1 || list.Policies[0].Name != "holes-blue" {
		t.Errorf("another tenant sees %+v", list.Policies)
	}
	h.app.encrypt("default", "x") // the other tenant's deny-all policy does not apply

	attempt{http.MethodPut, mine, changed}.requireDeniedThenAllowed(http.StatusNotFound, "not-found", h.owner, h.blue)
	if status, _, raw := h.app.do(http.MethodPost, encryptPath, wire.EncryptRequest{Context: "default", Plaintext: []byte("x")}); status != http.StatusForbidden {
		t.Errorf("against a policy of its own tenant: %d %s", status, raw)
	}
	for _, c := range []*caller{h.app, blueApp} {
		c.requireProblem(http.StatusForbidden, "forbidden", http.MethodPut, mine, spec)
		c.requireProblem(http.StatusForbidden, "forbidden", http.MethodDelete, mine, nil)
	}
	attempt{http.MethodDelete, mine, nil}.requireDeniedThenAllowed(http.StatusNotFound, "not-found", h.owner, h.blue)
	h.app.encrypt("default", "x")
}

// selfService covers an upstream flaw: a user who registered an application could grant it any context.
func (h *vulnerabilityFixture) selfService(t *testing.T) {
	postCreated[wire.Context](h.owner, contextsPath, wire.CreateContextRequest{Name: "self-open", SelfService: true})
	postCreated[wire.Context](h.owner, contextsPath, wire.CreateContextRequest{Name: "self-closed"})
	developer := h.user(entity.Developer)
	register := func(name string, contexts ...string) wire.RegisterRequest {
		return wire.RegisterRequest{AppName: name, Contexts: contexts}
	}
	registered := requestOK[wire.RegisterResponse](developer, http.MethodPost, registerPath, register("self-one", "self-open"))
	app := h.with(registered.AccessToken)
	app.requireDecrypts("self-open", app.encrypt("self-open", "x").Ciphertext, "x")
	attempt{http.MethodPost, registerPath, register("self-two", "self-open", "self-closed")}.
		requireDeniedThenAllowed(http.StatusForbidden, "forbidden", h.owner, developer)
	again := requestOK[wire.RegisterResponse](developer, http.MethodPost, registerPath, register("self-one", "self-open", "self-closed"))
	if again.IsNew || !slices.Equal(again.Contexts, []string{"self-open"}) {
		t.Errorf("registered again, the application may use %v", again.Contexts)
	}

	postCreated[wire.IssuedApplication](developer, applicationsPath, wire.CreateApplicationRequest{Name: "self-three", Grants: grantsFor("self-open")})
	attempt{http.MethodPost, applicationsPath, wire.CreateApplicationRequest{Name: "self-four", Grants: grantsFor("self-closed")}}.
		status(http.StatusForbidden, developer).status(http.StatusCreated, h.owner)

	own := applicationsPath + "/" + registered.AppID
	wider := wire.ChangeApplicationRequest{Grants: grantsFor("self-open", "self-closed")}
	requestOK[wire.Application](developer, http.MethodPut, own, wire.ChangeApplicationRequest{Description: "mine", Grants: grantsFor("self-open")})
	exempt := wire.ChangeApplicationRequest{Grants: grantsFor("self-open")}
	exempt.Grants[0].Compromised = true
	developer.requireProblem(http.StatusForbidden, "forbidden", http.MethodPut, own, exempt)
	closed := wire.EncryptRequest{Context: "self-closed", Plaintext: []byte("x")}
	refresh := again.RefreshToken
	renewed := func() *caller { // an access token lists contexts: a new one lists what is granted now
		out := requestOK[wire.RefreshResponse](h.with(""), http.MethodPost, refreshPath, wire.RefreshRequest{RefreshToken: refresh})
		refresh = out.RefreshToken
		return h.with(out.AccessToken)
	}
	for _, c := range []*caller{developer, app} {
		c.requireProblem(http.StatusForbidden, "forbidden", http.MethodPut, own, wider)
		renewed().requireProblem(http.StatusForbidden, "forbidden", http.MethodPost, encryptPath, closed)
	}
	for _, a := range []attempt{
		{http.MethodPut, own, exempt},
		{http.MethodPost, registerPath, register("self-five", "self-open")},
		{http.MethodPost, applicationsPath, wire.CreateApplicationRequest{Name: "self-six", Grants: grantsFor("self-open")}},
		{http.MethodPost, own + "/tokens/rotate", nil},
		{http.MethodDelete, own, nil},
		{http.MethodPut, contextsPath + "/self-closed", wire.ChangeContextRequest{Revision: 0, SelfService: true}},
	} {
		a.status(http.StatusForbidden, app)
	}
	developer.requireProblem(http.StatusForbidden, "forbidden", http.MethodPut, contextsPath+"/self-closed",
		wire.ChangeContextRequest{SelfService: true})
	demo := requestOK[wire.ApplicationsResponse](h.owner, http.MethodGet, applicationsPath, nil).Applications
	i := slices.IndexFunc(demo, func(a wire.Application) bool { return a.Name == "demo" })
	developer.requireProblem(http.StatusForbidden, "forbidden", http.MethodPut, applicationsPath+"/"+demo[i].ID,
		wire.ChangeApplicationRequest{Grants: grantsFor("self-open")})

	wider.Revision = requestOK[wire.Application](h.owner, http.MethodGet, own, nil).Revision
	attempt{http.MethodPut, own, wider}.status(http.StatusOK, h.owner)
	requestOK[wire.EncryptResponse](renewed(), http.MethodPost, encryptPath, closed)
}

// status sends the request and checks the response status.
func (a attempt) status(want int, c *caller) attempt {
	c.d.t.Helper()
	if got, _, raw := c.do(a.method, a.path, a.body); got != want {
		c.d.t.Errorf("%s %s: %d %s, want %d", a.method, a.path, got, raw, want)
	}
	return a
}

// refreshTwice checks that a reused refresh token is treated as compromised.
func (h *vulnerabilityFixture) refreshTwice(t *testing.T) {
	issued, _ := createApplication(h.owner, "holes-refresh", "general")
	anyone := h.with("")
	next := requestOK[wire.RefreshResponse](anyone, http.MethodPost, refreshPath, wire.RefreshRequest{RefreshToken: issued.RefreshToken})
	h.with(next.AccessToken).encrypt("general", "x")
	third := requestOK[wire.RefreshResponse](anyone, http.MethodPost, refreshPath, wire.RefreshRequest{RefreshToken: next.RefreshToken})
	for _, token := range []string{issued.RefreshToken, next.RefreshToken, third.RefreshToken} {
		anyone.cannotRefresh(token)
	}
	path := applicationsPath + "/" + issued.Application.ID + "/tokens"
	if left := requestOK[wire.TokensResponse](h.owner, http.MethodGet, path, nil).RefreshFamilies; len(left) != 0 {
		t.Errorf("families left: %+v", left)
	}
}

// revokedAccess covers an upstream flaw: each process kept its own revocation list.
func (h *vulnerabilityFixture) revokedAccess(*testing.T) {
	issued, app := createApplication(h.owner, "holes-revoked", "general")
	frame := app.encrypt("general", "x").Ciphertext
	app.requireDecrypts("general", frame, "x")
	requestOK[struct{}](h.owner, http.MethodPost, applicationsPath+"/"+issued.Application.ID+"/tokens/revoke", nil)
	app.requireProblem(http.StatusUnauthorized, "unauthenticated", http.MethodPost, decryptPath, decryptRequest("general", frame))
	h.with("").cannotRefresh(issued.RefreshToken)
	h.app.requireDecrypts("general", frame, "x") // the frame itself is valid
}

// viewer covers an upstream flaw: almost no route enforced roles.
func (h *vulnerabilityFixture) viewer(*testing.T) {
	viewer := h.user(entity.Viewer)
	for _, path := range []string{contextsPath, keysPath, policiesPath, applicationsPath, settingsPath} {
		attempt{http.MethodGet, path, nil}.status(http.StatusOK, viewer)
	}
	context := wire.CreateContextRequest{Name: "viewed"}
	for _, a := range []attempt{
		{http.MethodPost, contextsPath, context},
		{http.MethodPost, contextsPath + "/viewed/rotate", nil},
		{http.MethodPost, contextsPath + "/viewed/disable", nil},
		{http.MethodPost, contextsPath + "/viewed/enable", nil},
		{http.MethodPost, keysPath, wire.CreateKeyRequest{Name: "viewed", Context: "viewed", Algorithm: "Ed25519"}},
		{http.MethodPost, keysPath + "/viewed/rotate", nil},
		{http.MethodPost, policiesPath, wire.CreatePolicyRequest{Name: "viewed", PolicySpec: wire.PolicySpec{Expression: "true", Enforcement: "none"}}},
		{http.MethodDelete, policiesPath + "/viewed", nil},
		{http.MethodPost, applicationsPath, wire.CreateApplicationRequest{Name: "viewed"}},
		{http.MethodPost, registerPath, wire.RegisterRequest{AppName: "viewed"}},
		{http.MethodPost, "/api/v1/users", wire.CreateUserRequest{Name: "viewed", Roles: []string{"viewer"}}},
		{http.MethodGet, "/api/v1/users", nil},
		{http.MethodPost, "/api/v1/invitations", wire.CreateInvitationRequest{Roles: []string{"viewer"}}},
		{http.MethodGet, "/api/v1/tenants", nil},
		{http.MethodPut, settingsPath, wire.ChangeSettingsRequest{Settings: requestOK[wire.Settings](h.owner, http.MethodGet, settingsPath, nil)}},
	} {
		a.requireDeniedThenAllowed(http.StatusForbidden, "forbidden", h.owner, viewer)
	}
}

// stateInMemory covers an upstream flaw: ceremony and other state was held only in memory. It kills a node and checks
// that all acknowledged state survives.
func stateInMemory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "D")
	d := dev(t, dir)
	app, owner := d.as("app.token"), d.as("owner.token")
	texts := map[string][]byte{}
	for _, context := range []string{"general", "user-pii", "quantum-ready", "payment-data"} {
		texts[context] = app.encrypt(context, "text").Ciphertext
		app.requireDecrypts(context, texts[context], "text")
	}
	detail := requestOK[wire.ContextDetail](owner, http.MethodGet, contextsPath+"/payment-data", nil)
	suspended := decryptRequest("payment-data", texts["payment-data"])
	requestOK[wire.Version](owner, http.MethodPost, versionsPath+detail.KeyID+"/suspend", nil)
	delete(texts, "payment-data")
	minimum := requestOK[wire.EncryptResponse](app, http.MethodPost, encryptPath, wire.EncryptRequest{Context: "internal-logs", Plaintext: []byte("old")})
	requestOK[wire.RotateResponse](owner, http.MethodPost, contextsPath+"/internal-logs/rotate", nil)
	app.requireDecrypts("internal-logs", minimum.Ciphertext, "old")
	attempt{http.MethodPut, contextsPath + "/internal-logs/minimum-version", wire.MinimumVersion{Version: 2}}.status(http.StatusOK, owner)

	change := wire.ChangeSettingsRequest{Settings: requestOK[wire.Settings](owner, http.MethodGet, settingsPath, nil)}
	change.DestroyWaitDays = 9
	change.ContextRate = wire.Rate{PerSecond: 5000, Burst: 9000}
	settings := requestOK[wire.Settings](owner, http.MethodPut, settingsPath, change)
	revoked, revokedApp := createApplication(owner, "revoked", "general")
	disabled, disabledApp := createApplication(owner, "disabled", "general")
	kept, keptApp := createApplication(owner, "kept", "general")
	for _, c := range []*caller{revokedApp, disabledApp, keptApp} {
		c.requireDecrypts("general", texts["general"], "text")
	}
	requestOK[struct{}](owner, http.MethodPost, applicationsPath+"/"+revoked.Application.ID+"/tokens/revoke", nil)
	requestOK[wire.Application](owner, http.MethodPost, applicationsPath+"/"+disabled.Application.ID+"/disable", nil)
	code := postCreated[wire.InvitationResponse](owner, "/api/v1/invitations", wire.CreateInvitationRequest{Roles: []string{"viewer"}}).Code
	ended := d.with(acceptInvitation(t, d, code, "ended"))
	requestOK[wire.WhoAmIResponse](ended, http.MethodGet, "/api/v1/session", nil)
	if status, _, raw := ended.do(http.MethodPost, "/api/v1/auth/logout", nil); status >= 300 {
		t.Fatalf("logout: %d %s", status, raw)
	}

	holds := func(d *daemon) {
		t.Helper()
		app, owner := d.as("app.token"), d.as("owner.token")
		for context, frame := range texts {
			app.requireDecrypts(context, frame, "text")
			d.with(keptApp.token).requireDecrypts("general", texts["general"], "text")
		}
		app.requireProblem(http.StatusBadRequest, "decrypt-failed", http.MethodPost, decryptPath, suspended)
		app.requireProblem(http.StatusConflict, "key-state", http.MethodPost, encryptPath,
			wire.EncryptRequest{Context: "payment-data", Plaintext: []byte("x")})
		app.requireProblem(http.StatusBadRequest, "decrypt-failed", http.MethodPost, decryptPath,
			decryptRequest("internal-logs", minimum.Ciphertext))
		if got := requestOK[wire.Settings](owner, http.MethodGet, settingsPath, nil); !reflect.DeepEqual(got, settings) || got.DestroyWaitDays != 9 {
			t.Errorf("settings %+v, want %+v", got, settings)
		}
		for _, c := range []*caller{revokedApp, disabledApp} {
			d.with(c.token).requireProblem(http.StatusUnauthorized, "unauthenticated", http.MethodPost, decryptPath,
				decryptRequest("general", texts["general"]))
		}
		for _, token := range []string{revoked.RefreshToken, disabled.RefreshToken} {
			d.with("").cannotRefresh(token)
		}
		d.with(ended.token).requireProblem(http.StatusUnauthorized, "unauthenticated", http.MethodGet, "/api/v1/session", nil)
		d.with("").requireProblem(http.StatusUnauthorized, "unauthenticated", http.MethodPost, "/api/v1/auth/invitations/accept",
			wire.AcceptInvitationRequest{Code: code, Name: "ended-again", Password: "correct horse battery"})
	}
	holds(d)
	d.kill()
	d = dev(t, dir)
	holds(d)
	requestOK[wire.RefreshResponse](d.with(""), http.MethodPost, refreshPath, wire.RefreshRequest{RefreshToken: kept.RefreshToken})
	requestOK[wire.Version](d.as("owner.token"), http.MethodPost, versionsPath+detail.KeyID+"/resume", nil)
	d.as("app.token").requireDecrypts("payment-data", suspended.Ciphertext, "text")
	d.stop()
	verifyAudit(t, dir)
}
