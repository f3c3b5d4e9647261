package server_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"cryptoserve/api/server"
	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
)

// stubSetup implements initial setup without provisioning anything.
type stubSetup struct{ runs int }

func (s *stubSetup) SetupPlace(context.Context) (wire.SetupPlace, error) {
	return wire.SetupPlace{Host: "node-1", DataDir: "/d", Said: []string{"listen"}}, nil
}

func (s *stubSetup) CheckFirstRun(context.Context, *wire.FirstRun) (wire.FirstRunCheck, error) {
	return wire.FirstRunCheck{Notes: []wire.AnswerNote{{Answer: "owners", Detail: "d"}}}, nil
}

func (s *stubSetup) FirstRun(context.Context, *wire.FirstRun) (wire.FirstRunRecord, error) {
	s.runs++
	return wire.FirstRunRecord{
		MadeAt: "2026-01-02T03:04:05Z", Server: "https://node-1:8443", FIPS: "disabled", Backups: []string{"b"}, Shares: []string{"1"},
		Owners: []wire.FirstOwner{{Name: "alice", Password: "p"}}, Invitation: "i", InvitationEnds: "2026-01-02T04:04:05Z", Notes: []wire.AnswerNote{},
	}, nil
}

func (s *stubSetup) ConfirmFirstRun(context.Context, *wire.ConfirmFirstRun) error { return nil }

func (s *stubSetup) JoinCluster(_ context.Context, in *wire.JoinCluster) (wire.JoinProgress, error) {
	if in.Code == "used" {
		return wire.JoinProgress{}, fault.New(fault.Unauthenticated, "join.client", "the invitation was used")
	}
	return wire.JoinProgress{State: "waiting", Join: "j", Fingerprint: "f"}, nil
}

// closedFixture is a node that serves only the bootstrap API.
type closedFixture struct {
	t      *testing.T
	closed *server.Closed
	code   *server.SetupCode
	setup  *stubSetup
}

func newClosedFixture(t *testing.T, state string) *closedFixture {
	f := &closedFixture{t: t, code: new(server.SetupCode), setup: new(stubSetup)}
	var err error
	f.closed, err = server.NewClosed(server.ClosedConfig{
		State: wire.State{State: state, Reasons: []wire.Reason{{Code: state, Detail: "d", NextStep: "n"}}},
		Code:  f.code, Setup: f.setup, Unseal: func(context.Context, *wire.UnsealRequest) error { return nil }, TLS: &tls.Config{MinVersion: tls.VersionTLS13}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *closedFixture) do(method, path, code, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(f.t.Context(), method, path, strings.NewReader(body))
	if code != "" {
		r.Header.Set("Authorization", "Bearer "+code)
	}
	w := httptest.NewRecorder()
	f.closed.Handler().ServeHTTP(w, r)
	return w
}

// TestClosedRoutesAreTheDocument validates the bootstrap routes, requests and responses against their OpenAPI document.
func TestClosedRoutesAreTheDocument(t *testing.T) {
	t.Parallel()
	var tree map[string]any
	if err := yaml.Unmarshal(bootstrapDocument(t, newClosedFixture(t, "sealed")), &tree); err != nil {
		t.Fatal(err)
	}
	raw, err := json.Marshal(tree)
	if err != nil {
		t.Fatal(err)
	}
	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(raw))
	if err != nil {
		t.Fatal(err)
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("urn:closed", document); err != nil {
		t.Fatal(err)
	}
	bodies := map[string]string{
		"/api/v1/setup/check":   `{"version":1,"owners":["alice"],"custodians":"none, I accept the loss","config":{"names":["a"]}}`,
		"/api/v1/setup":         `{"version":1,"owners":["alice"],"custodians":"none, I accept the loss"}`,
		"/api/v1/setup/confirm": `{"node":"n"}`,
		"/api/v1/setup/join":    `{"version":1,"code":"c","method":"wrap"}`,
		"/api/v1/unseal":        `{"pin":"1234"}`,
	}
	var documented []string
	for path, item := range tree["paths"].(map[string]any) {
		for method, operation := range item.(map[string]any) {
			f := newClosedFixture(t, operation.(map[string]any)["x-states"].([]any)[0].(string))
			code := f.code.Renew()
			documented = append(documented, strings.ToUpper(method)+" "+path)
			place := "urn:closed#/paths/" + strings.ReplaceAll(path, "/", "~1") + "/" + method
			answer := f.do(strings.ToUpper(method), path, code, bodies[path])
			if answer.Code != http.StatusOK {
				t.Errorf("%s: got %d %s, want status 200", path, answer.Code, answer.Body)
			}
			parts := map[string]string{"/requestBody": bodies[path], "/responses/200": answer.Body.String()}
			if method == "get" {
				delete(parts, "/requestBody")
			}
			for part, text := range parts {
				schema, err := compiler.Compile(place + part + "/content/application~1json/schema")
				if err != nil {
					t.Fatal(err)
				}
				value, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
				if err == nil {
					err = schema.Validate(value)
				}
				if err != nil {
					t.Errorf("%s %s: %v", path, part, err)
				}
			}
		}
	}
	slices.Sort(documented)
	if routes := server.ClosedRoutes(); !slices.Equal(routes, documented) {
		t.Errorf("the table has %v, the document %v", routes, documented)
	}
}

func bootstrapDocument(t *testing.T, f *closedFixture) []byte {
	t.Helper()
	text, err := io.ReadAll(f.do(http.MethodGet, "/openapi.yaml", "", "").Body)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// TestBootstrapRejections checks that setup requires the current setup code and that wrong guesses do not invalidate it.
func TestBootstrapRejections(t *testing.T) {
	t.Parallel()
	f := newClosedFixture(t, "unprovisioned")
	code := f.code.Renew()
	const good = `{"version":1,"owners":["alice"],"custodians":"x"}`
	for name, c := range map[string]struct {
		path, code, body string
		status           int
	}{
		"no code":          {"/api/v1/setup", "", good, http.StatusUnauthorized},
		"another code":     {"/api/v1/setup", "aaaaa-bbbbb-ccccc-ddddd", good, http.StatusUnauthorized},
		"an unknown field": {"/api/v1/setup", code, `{"onwers":["alice"]}`, http.StatusBadRequest},
		"a long body":      {"/api/v1/setup", code, strings.Repeat(" ", 70_000), http.StatusRequestEntityTooLarge},
		"another route":    {"/api/v1/crypto/encrypt", code, good, http.StatusServiceUnavailable},
		"another state":    {"/api/v1/unseal", code, `{}`, http.StatusServiceUnavailable},
		"no route":         {"/", "", "", http.StatusServiceUnavailable},
	} {
		if answer := f.do(http.MethodPost, c.path, c.code, c.body); answer.Code != c.status || f.setup.runs > 0 {
			t.Errorf("%s: %d, want %d: %s", name, answer.Code, c.status, answer.Body)
		}
	}
	if f.do(http.MethodPost, "/api/v1/setup", strings.ToUpper(strings.ReplaceAll(code, "-", " ")), good); f.setup.runs != 1 {
		t.Error("the code was not taken as people type it")
	}
	for range 100 {
		f.do(http.MethodPost, "/api/v1/setup", "wrong", good)
	}
	if answer := f.do(http.MethodPost, "/api/v1/setup", code, good); answer.Code != http.StatusOK {
		t.Errorf("strangers ended the code: %d", answer.Code)
	}
	if next := f.code.Renew(); f.do(http.MethodPost, "/api/v1/setup", next, good).Code != http.StatusOK ||
		f.do(http.MethodPost, "/api/v1/setup", code, good).Code != http.StatusUnauthorized {
		t.Error("the next code does not take the place of the one before")
	}
}

func TestOnlyAWrongSetupCodeIsReportedAsOne(t *testing.T) {
	t.Parallel()
	f := newClosedFixture(t, "unprovisioned")
	for code, want := range map[string]string{f.code.Renew(): "the invitation was used", "wrong": "setup code"} {
		w := f.do(http.MethodPost, "/api/v1/setup/join", code, `{"version":1,"code":"used"}`)
		if w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), want) {
			t.Errorf("got %d %s, want status 401 and %q", w.Code, w.Body, want)
		}
	}
}
