package vault_test

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/api/server"
	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

// fixture is the API with the adapter enabled, backed by a real engine. Requests are served in the test's goroutine.
type fixture struct {
	*enginetest.Node

	tb     testing.TB
	issuer *auth.Issuer
	server *server.Server
	token  string // sent with each request; see login
}

// newFixture applies the edits to the server configuration and creates the server.
func newFixture(tb testing.TB, edit ...func(*server.Config)) *fixture {
	tb.Helper()
	f := &fixture{Node: enginetest.New(tb), tb: tb}
	log := slog.New(slog.DiscardHandler)
	verifier, err := auth.NewVerifier(auth.VerifierConfig{
		Directory: f.Engine.Authn, Now: f.Clock.Now, Workloads: &auth.WorkloadConfig{Directory: f.Engine.Authn, Log: log},
	})
	f.Check(err)
	f.issuer, err = auth.NewIssuer(f.Engine.Authn, f.Clock.Now)
	f.Check(err)
	config := server.Config{
		Engine: f.Engine, Auth: verifier, Tokens: f.issuer, Now: f.Clock.Now, Log: log,
		State: func() wire.State { return wire.State{State: wire.StateOperational, Cluster: enginetest.ClusterID} },
		Ready: func() error { return nil },
		TLS:   &tls.Config{MinVersion: tls.VersionTLS13},
		Vault: &server.VaultConfig{TransitMounts: []string{"transit", "team/keys"}},
	}
	for _, e := range edit {
		e(&config)
	}
	f.server, err = server.New(config)
	f.Check(err)
	return f
}

// login creates an application with the given grants, and uses its access token for later requests.
func (f *fixture) login(name string, grants ...entity.Grant) *entity.Application {
	f.tb.Helper()
	app, err := f.Engine.Applications.CreateApplication(f.tb.Context(), f.Call(), applications.ApplicationSpec{Name: name, Grants: grants})
	f.Check(err)
	f.token, _, err = f.issuer.IssueAccess(f.tb.Context(), app)
	f.Check(err)
	return app
}

// do sends a request to a path below /v1/.
func (f *fixture) do(method, path, body string, edit ...func(*http.Request)) response {
	f.tb.Helper()
	q := httptest.NewRequestWithContext(f.tb.Context(), method, "https://node/v1/"+path, strings.NewReader(body))
	if f.token != "" {
		q.Header.Set("X-Vault-Token", f.token)
	}
	for _, e := range edit {
		e(q)
	}
	w := httptest.NewRecorder()
	f.server.Handler().ServeHTTP(w, q)
	return response{w, f.tb, method + " " + path}
}

func withHeader(name, value string) func(*http.Request) {
	return func(q *http.Request) { q.Header.Set(name, value) }
}

type response struct {
	*httptest.ResponseRecorder
	tb      testing.TB
	request string
}

// want checks the status, and that the body contains each of the given strings.
func (r response) want(status int, contains ...string) response {
	r.tb.Helper()
	if r.Code != status {
		r.tb.Fatalf("%s: status %d, want %d: %.500s", r.request, r.Code, status, r.Body)
	}
	for _, s := range contains {
		if !strings.Contains(r.Body.String(), s) {
			r.tb.Fatalf("%s: the response lacks %s: %.500s", r.request, s, r.Body)
		}
	}
	return r
}

// get returns the value at a path such as "data.batch_results.0.plaintext", or nil.
func (r response) get(path string) (v any) {
	r.tb.Helper()
	if err := json.Unmarshal(r.Body.Bytes(), &v); err != nil {
		r.tb.Fatalf("%s: %v: %.500s", r.request, err, r.Body)
	}
	for name := range strings.SplitSeq(path, ".") {
		list, _ := v.([]any)
		if i, err := strconv.Atoi(name); err == nil && i < len(list) {
			v = list[i]
			continue
		}
		object, _ := v.(map[string]any)
		v = object[name]
	}
	return v
}

// text returns the value at a path as fmt.Sprint formats it. The value must exist.
func (r response) text(path string) string {
	r.tb.Helper()
	v := r.get(path)
	if v == nil {
		r.tb.Fatalf("%s: the response has no %s: %.500s", r.request, path, r.Body)
	}
	return fmt.Sprint(v)
}

// is checks the text of the value at a path.
func (r response) is(path, want string) response {
	r.tb.Helper()
	if got := r.text(path); got != want {
		r.tb.Fatalf("%s: %s is %s, want %s", r.request, path, got, want)
	}
	return r
}

func b64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
