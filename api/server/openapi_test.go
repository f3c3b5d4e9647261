package server_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/apitest"
	"cryptoserve/api/server"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

func loadDocument(t *testing.T) *apitest.Document {
	t.Helper()
	d, err := apitest.Load()
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// TestRoutesAreTheDocument checks that the route table matches openapi.yaml.
func TestRoutesAreTheDocument(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	routes := map[string]server.RouteInfo{}
	for _, r := range server.RouteTable() {
		parts := strings.Split(r.Path, "/")
		for i, p := range parts {
			if name, ok := strings.CutPrefix(p, ":"); ok {
				parts[i] = "{" + name + "}"
			}
		}
		// The route keeps its released name, which is a metric label. In generated clients, import is a reserved word.
		path := strings.Replace(strings.Join(parts, "/"), "{import}", "{import_id}", 1)
		routes[r.Method+" "+path] = r
	}
	ids := map[string]bool{}
	for _, op := range loadDocument(t).Operations() {
		name := op.Method + " " + op.Path
		r, ok := routes[name]
		if !ok {
			t.Errorf("%s is in the document and not in the table", name)
			continue
		}
		delete(routes, name)
		if ids[op.ID] || op.ID == "" {
			t.Errorf("%s: operationId %q is missing or used twice", name, op.ID)
		}
		ids[op.ID] = true
		if op.Anonymous != r.Anonymous {
			t.Errorf("%s: anonymous is %v in the document, %v in the table", name, op.Anonymous, r.Anonymous)
		}
		if op.LongRunning != r.LongRunning {
			t.Errorf("%s: x-long-running is %v, want %v as in the table", name, op.LongRunning, r.LongRunning)
		}
		if op.GeneratesKey != r.GeneratesKey {
			t.Errorf("%s: x-generates-key is %v, want %v as in the table", name, op.GeneratesKey, r.GeneratesKey)
		}
		if op.HasBody != (r.BodyBytes > 0) {
			t.Errorf("%s: a body is %v in the document, %d bytes in the table", name, op.HasBody, r.BodyBytes)
		}
		if want := rolesOf(r); !slices.Equal(op.Roles, want) {
			t.Errorf("%s: x-roles is %v, the policy says %v", name, op.Roles, want)
		}
		states := []string{"operational", "degraded"}
		if r.Action == "" {
			states = append(states, "failed")
		}
		if !slices.Equal(op.States, states) {
			t.Errorf("%s: x-states is %v, want %v", name, op.States, states)
		}
	}
	for name := range routes {
		t.Errorf("%s is in the table and not in the document", name)
	}
}

// rolesOf returns the roles that package rbac allows to call a route.
func rolesOf(r server.RouteInfo) []string {
	if r.Anonymous {
		return []string{"anybody"}
	}
	var list []string
	app := &entity.Application{Grants: []entity.Grant{{Context: "c", Encrypt: true, Decrypt: true}}}
	app.SecretGrants = []entity.SecretGrant{{Store: "s", Path: "p", Read: true, Write: true}}
	app.SigningGrants = []entity.SigningGrant{{Context: "c"}}
	if s := (&rbac.Subject{Kind: rbac.KindApplication}); rbac.ApplicationMay(s, app, r.Action, "c") ||
		rbac.ApplicationMaySecret(s, app, r.Action, "s", "p") {
		list = append(list, "application")
	}
	for _, role := range entity.Roles {
		if rbac.UserMay([]entity.Role{role}, r.Action) {
			list = append(list, string(role))
		}
	}
	return list
}

// TestEachSchemaCompiles compiles every schema, including unused ones.
func TestEachSchemaCompiles(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	d := loadDocument(t)
	names := d.SchemaNames()
	if len(names) < 15 {
		t.Fatalf("the document has %d schemas", len(names))
	}
	for _, name := range names {
		if _, err := d.Schema(name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestEachCodeIsInTheDocument checks that the Problem schema lists every error code, so that generated clients know
// them all.
func TestEachCodeIsInTheDocument(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	s, err := loadDocument(t).Schema("Problem")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range fault.Kinds() {
		problem := map[string]any{
			"type": "urn:cryptoserve:problem:" + kind.Code(), "title": "t", "status": 400, "code": kind.Code(),
			"request_id": "r", "state": "operational", "retryable": false,
		}
		if err := s.Validate(problem); err != nil {
			t.Errorf("%s: %v", kind.Code(), err)
		}
	}
}

// TestRequestsOfTheDocument checks that the schemas and the server accept and reject the same requests.
func TestRequestsOfTheDocument(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	f := newFixture(t)
	d := loadDocument(t)
	for name, c := range map[string]struct {
		path, body string
	}{
		"smallest": {encryptPath, `{"plaintext":"","context":"user-pii"}`},
		"all fields": {
			encryptPath, `{"plaintext":"AA==","context":"user-pii","associated_data":"AA==","usage":"at_rest",` +
				`"algorithm":"AES-256-GCM"}`,
		},
		"unknown field":     {encryptPath, `{"plaintext":"","context":"user-pii","x":1}`},
		"no plaintext":      {encryptPath, `{"context":"user-pii"}`},
		"no context":        {encryptPath, `{"plaintext":""}`},
		"null":              {encryptPath, `{"plaintext":null,"context":"user-pii"}`},
		"base64 of URLs":    {encryptPath, `{"plaintext":"_-_-","context":"user-pii"}`},
		"no padding":        {encryptPath, `{"plaintext":"AA","context":"user-pii"}`},
		"long usage":        {encryptPath, `{"plaintext":"","context":"user-pii","usage":"` + strings.Repeat("a", 65) + `"}`},
		"rotate, nothing":   {"/api/v1/contexts/user-pii/rotate", `{}`},
		"rotate, something": {"/api/v1/contexts/user-pii/rotate", `{"a":"b"}`},
		"rotate, list":      {"/api/v1/contexts/user-pii/rotate", `[]`},
	} {
		t.Run(name, func(t *testing.T) {
			documented := d.CheckRequest(http.MethodPost, c.path, []byte(c.body))
			a := f.do(t, "POST", c.path, c.body)
			if (documented == nil) != (a.StatusCode == http.StatusOK) {
				t.Errorf("the document says %v, the server %s", documented, a.Status)
			}
		})
	}
}
