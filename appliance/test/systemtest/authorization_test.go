//go:build !race

package systemtest

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"cryptoserve/api/apitest"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// walker is a caller that exercises every route.
type walker struct {
	name   string
	token  string
	roles  []string // as named in x-roles; empty for an anonymous caller
	tenant string
	// foreign holds path parameters that identify another tenant's resources.
	foreign map[string]string
}

// may reports whether the OpenAPI document allows the walker to call op.
func (w *walker) may(op *apitest.Operation) bool {
	return slices.ContainsFunc(op.Roles, func(r string) bool { return slices.Contains(w.roles, r) })
}

// missing holds path parameters that identify no resource.
var missing = map[string]string{
	"context": "zz-missing", "key": "zz-missing", "policy": "zz-missing", "import_id": "import_0000000000000000",
	"application": "app_missing_0000000000000000", "user": "user_0000000000000000", "tenant": "tenant_0000000000000000",
	"passkey": "passkey_0000000000000000", "label": "cs-key-000000000000000000000000",
	"object": "zz-missing", "issuer": "zz-missing", "binding": "binding_0000000000000000",
	"version": "key_zz-missing_0000000000000000", "approval": "approval_0000000000000000",
	"backup": "backup_20260101t000000z_0123456789abcdef", "member": "node_0000000000000000", "join": "join_0000000000000000",
	"invitation": "invite_0000000000000000", "session": "0000000000000000", "code": "BBBB-BBBB", "master": "99", "generation": "99",
	"store": "zz-missing", "hold": "zz-missing", "node": "node_0000000000000000", "sequence": "1", "hash": "0000000000000000000000000000000000000000000000000000000000000000",
}

func TestEveryPathParameterHasAMissingValue(t *testing.T) {
	testenv.Convention(t)
	testenv.Slow(t)
	document, err := apitest.Load()
	if err != nil {
		t.Fatal(err)
	}

	for _, op := range document.Operations() {
		if !op.Anonymous && filled(op.Path, missing) == "" {
			t.Errorf("add the parameters of %s to the map missing", op.Path)
		}
	}
}

// TestInvariant08RoutesTimesRolesTimesTenants calls every API operation as each role, each pair of roles, an
// application and an anonymous caller, both on nonexistent resources and on another tenant's. Access must match the
// OpenAPI document, which another test compares with the policy table. Another tenant's resources must be
// indistinguishable from nonexistent ones.
func TestInvariant08RoutesTimesRolesTimesTenants(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	document, err := apitest.Load()
	if err != nil {
		t.Fatal(err)
	}
	transport := d.transport()
	t.Cleanup(transport.CloseIdleConnections)
	client := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	walkers := createUsers(t, d)
	combinations, compared := 0, 0
	for _, op := range document.Operations() {
		if op.Anonymous {
			continue
		}
		var body []byte
		if op.HasBody {
			schema, err := document.RequestSchema(op.Method, filled(op.Path, missing))
			if err != nil {
				t.Fatal(err)
			}
			if body, err = json.Marshal(sample(t, "", schema)); err != nil {
				t.Fatal(err)
			}
		}
		if op.ID == "seal" || op.ID == "upgradeNode" || op.ID == "restartNode" { // these default to the node under test
			body = []byte(`{"node":"` + missing["member"] + `"}`)
		}
		if op.ID == "adoptClusterSettings" { // a node's settings may need the owner role too
			body = []byte(`{"node":"` + missing["member"] + `"}`)
		}
		if op.ID == "createImport" { // the default, host protection, generates an RSA key that PreloadRSAKeys cannot supply
			body = []byte(`{"protection":"hsm"}`)
		}
		for i := range walkers {
			w := &walkers[i]
			if op.ID == "shutdownCluster" && w.may(&op) {
				continue // it would stop the node: the planned-shutdown drill covers it
			}
			if op.ID == "logout" && w.may(&op) {
				continue // it would revoke the walker's session; see TestUpstreamVulnerabilities
			}
			combinations++
			status, absent := call(t, client, d, w, op.Method, filled(op.Path, missing), body)
			switch {
			case len(w.roles) == 0 && status != http.StatusUnauthorized,
				len(w.roles) > 0 && !w.may(&op) && status != http.StatusForbidden,
				w.may(&op) && (status == http.StatusUnauthorized || status == http.StatusForbidden && !narrowed(&op, w)),
				status >= http.StatusInternalServerError:
				t.Errorf("%s %s (%s) as %s: %d, and it is for %v: %s", op.Method, op.Path, body, w.name, status, op.Roles, absent)
			}
			if w.foreign == nil || !strings.Contains(op.Path, "{") || !w.may(&op) {
				continue
			}
			path := filled(op.Path, w.foreign)
			if path == "" {
				continue
			}
			combinations++
			compared++
			theirs, foreign := call(t, client, d, w, op.Method, path, body)
			if strings.Contains(op.Path, "{store}") { // a denial repeats the name that the caller sent
				foreign = strings.ReplaceAll(foreign, w.foreign["store"], missing["store"])
			}
			if strings.Contains(op.Path, "{context}/signing-") {
				foreign = strings.ReplaceAll(foreign, w.foreign["context"], missing["context"])
			}
			if theirs != status || foreign != absent {
				t.Errorf("%s %s as %s of %s: what another tenant has answers %d %s, what nobody has %d %s",
					op.Method, op.Path, w.name, w.tenant, theirs, foreign, status, absent)
			}
		}
	}
	if combinations < 3000 || compared < 300 {
		t.Errorf("only %d combinations were tried, and %d compared", combinations, compared)
	}
	if !t.Failed() {
		t.Logf("%d combinations of routes, roles and tenants, %d of them with things of another tenant: no disagreement", combinations, compared)
	}
}

// narrowed reports whether an operation that the policy table allows may still be denied because of the caller's own
// record: an application's grants, or the roles and contexts that a user may assign.
func narrowed(op *apitest.Operation, w *walker) bool {
	switch op.ID {
	case "createUser", "createInvitation": // an appliance operator alone cannot assign tenant roles
		return !slices.Contains(w.roles, "admin") && !slices.Contains(w.roles, "owner")
	case "registerApplication", "createApplication", "planAct": // planning an operation requires permission to perform it
		return true
	default:
		return slices.Contains(w.roles, "application") // it has no grant for the context
	}
}

// filled substitutes parameters into a path. It returns "" if a parameter is missing.
func filled(path string, with map[string]string) string {
	whole := true
	path = regexp.MustCompile(`\{(\w+)\}`).ReplaceAllStringFunc(path, func(p string) string {
		value, ok := with[strings.Trim(p, "{}")]
		whole = whole && ok
		return value
	})
	if !whole {
		return ""
	}
	return path
}

var requestIDs = regexp.MustCompile(`"(request_id|instance)":"[^"]*"`)

// call sends a request and returns the status and the body with the request ID removed.
func call(t *testing.T, client *http.Client, d *daemon, w *walker, method, path string, body []byte) (int, string) {
	t.Helper()
	if strings.HasPrefix(path, "/api/v1/key-usage") || strings.HasSuffix(path, "/public") {
		body = nil
	}
	r, err := http.NewRequestWithContext(t.Context(), method, d.url+path, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if w.token != "" {
		r.Header.Set("Authorization", "Bearer "+w.token)
	}
	answer, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	if answer.StatusCode < 300 {
		return answer.StatusCode, ""
	}
	return answer.StatusCode, requestIDs.ReplaceAllString(string(text), "")
}

// candidates contains at least one match for each pattern in the OpenAPI document.
var candidates = []string{"walk-sample", "viewer", "AAAA", "2031-01-01T00:00:00Z", "BBBB-BBBB", "enforce"}

// sample returns a minimal value that satisfies the schema.
func sample(t *testing.T, name string, s *jsonschema.Schema) any {
	t.Helper()
	for s.Ref != nil {
		s = s.Ref
	}
	switch {
	case name == "roles":
		return []string{string(entity.Viewer)}
	case name == "client_key":
		public, _, _ := ed25519.GenerateKey(nil)
		return map[string]any{"public_key": public}
	case s.Enum != nil && len(s.Enum.Values) > 0:
		return s.Enum.Values[0]
	case s.Types == nil:
		return map[string]any{}
	}
	switch s.Types.ToStrings()[0] {
	case "object":
		out, required := map[string]any{}, s.Required
		if len(s.AnyOf) > 0 {
			required = slices.Concat(required, s.AnyOf[0].Required)
		}
		for _, member := range required {
			out[member] = sample(t, member, s.Properties[member])
		}
		return out
	case "array":
		if s.MinItems != nil && *s.MinItems > 0 {
			return []any{sample(t, "", s.Items2020)}
		}
		return []any{}
	case "boolean":
		return false
	case "integer":
		if s.Minimum != nil && s.Minimum.Sign() > 0 {
			return s.Minimum.Num().Int64()
		}
		return 1
	default:
		if s.ContentEncoding != nil {
			return "AAAA"
		}
		if s.Format != nil && s.Format.Name == "date-time" {
			return "2026-01-01T00:00:00Z"
		}
		for _, c := range candidates {
			if s.Pattern == nil || s.Pattern.MatchString(c) {
				return c
			}
		}
		t.Fatalf("no candidate fits the pattern of %s: %s", name, s.Pattern)
		return nil
	}
}

// createUsers returns the walkers: a user for each role and pair of roles in the first tenant, users with tenant roles
// in a second tenant, an application in each tenant, and an anonymous caller.
func createUsers(t *testing.T, d *daemon) []walker {
	t.Helper()
	owner := d.as("owner.token")
	blue := d.with(acceptInvitation(t, d, postCreated[wire.InvitedTenant](owner, "/api/v1/tenants", wire.CreateTenantRequest{Name: "blue"}).InvitationCode, "blue-owner"))
	for _, c := range []*caller{owner, blue} {
		postCreated[wire.Context](c, "/api/v1/contexts", wire.CreateContextRequest{Name: "walk-" + tenantOf(c)})
	}
	mine, theirs := createResources(t, owner), createResources(t, blue)
	walkers := []walker{
		{name: "nobody"},
		{name: "application", token: d.file("app.token"), roles: []string{"application"}, tenant: "default", foreign: theirs},
	}
	add := func(c *caller, tenant string, foreign map[string]string, roles ...entity.Role) {
		w := walker{name: fmt.Sprint(roles), tenant: tenant, foreign: foreign}
		for _, r := range roles {
			w.roles = append(w.roles, string(r))
		}
		code := postCreated[wire.InvitationResponse](c, "/api/v1/invitations", wire.CreateInvitationRequest{Roles: w.roles}).Code
		w.token = acceptInvitation(t, d, code, "walk-"+strings.Join(w.roles, "-"))
		walkers = append(walkers, w)
	}
	for i, r := range entity.Roles {
		add(owner, "default", theirs, r)
		others := entity.Roles[:i]
		if testenv.Quick() { // only pairs of neighbors
			others = others[max(i-1, 0):]
		}
		for _, other := range others {
			add(owner, "default", theirs, r, other)
		}
	}
	for _, r := range entity.Roles[:4] {
		add(blue, "blue", mine, r)
	}
	return walkers
}

// acceptInvitation accepts an invitation and returns the session token. Unauthenticated requests are rate limited per
// source address.
func acceptInvitation(t *testing.T, d *daemon, code, name string) string {
	t.Helper()
	body := wire.AcceptInvitationRequest{Code: code, Name: name, Password: "correct horse battery"}
	for {
		status, _, raw := d.with("").do(http.MethodPost, "/api/v1/auth/invitations/accept", body)
		if status == http.StatusTooManyRequests {
			time.Sleep(time.Second)
			continue
		}
		var session wire.SessionResponse
		if err := json.Unmarshal(raw, &session); status != http.StatusOK || err != nil {
			t.Fatalf("accept an invitation: %d, %v", status, err)
		}
		return session.Token
	}
}

func tenantOf(c *caller) string {
	return requestOK[wire.WhoAmIResponse](c, http.MethodGet, "/api/v1/session", nil).Tenant
}

// createResources creates one resource of each kind in a tenant and returns the path parameters that identify them.
func createResources(t *testing.T, c *caller) map[string]string {
	t.Helper()
	name := "walk-" + tenantOf(c)
	postCreated[wire.Key](c, "/api/v1/keys", wire.CreateKeyRequest{Name: name, Context: name, Algorithm: "Ed25519"})
	postCreated[wire.Policy](c, "/api/v1/policies", wire.CreatePolicyRequest{Name: name, PolicySpec: wire.PolicySpec{Expression: "true", Enforcement: "none"}})
	app := postCreated[wire.IssuedApplication](c, "/api/v1/applications", wire.CreateApplicationRequest{Name: name})
	user := postCreated[wire.User](c, "/api/v1/users", wire.CreateUserRequest{Name: name, Roles: []string{"viewer"}})
	invitation := postCreated[wire.InvitationResponse](c, "/api/v1/invitations", wire.CreateInvitationRequest{Roles: []string{"viewer"}})
	pair := postCreated[wire.ImportResponse](c, "/api/v1/key-imports", wire.CreateImportRequest{Protection: "hsm"})
	postCreated[wire.Issuer](c, "/api/v1/issuers", wire.CreateIssuerRequest{
		Name: name, Issuer: "https://k8s.example.org", Audience: name,
		JWKS: `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`,
	})
	binding := postCreated[wire.Binding](c, "/api/v1/applications/"+app.Application.ID+"/bindings",
		wire.CreateBindingRequest{Issuer: name, Subject: name})
	postCreated[wire.SecretStore](c, "/api/v1/secret-stores", wire.CreateSecretStoreRequest{Name: name})
	sessions := requestOK[wire.SessionsResponse](c, http.MethodGet, "/api/v1/sessions", nil)
	return map[string]string{
		"context": name, "key": name, "policy": name, "application": app.Application.ID, "user": user.ID, "import_id": pair.ImportID,
		"version":    requestOK[wire.ContextDetail](c, http.MethodGet, "/api/v1/contexts/"+name, nil).Versions[0].KeyID,
		"invitation": invitation.ID, "session": sessions.Sessions[0].ID, "issuer": name, "binding": binding.ID,
		"store": name,
	}
}
