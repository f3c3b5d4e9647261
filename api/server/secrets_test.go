package server_test

import (
	"net/http"
	"strings"
	"testing"

	"cryptoserve/api/server"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

const (
	shopStore    = "/api/v1/secret-stores/shop"
	createStore  = `POST /api/v1/secret-stores {"name":"shop"}`
	showSecret   = "GET " + shopStore + "/metadata?path=db/main"
	deleteFirst  = "POST " + shopStore + `/delete {"path":"db/main","versions":[1]}`
	destroyFirst = "POST " + shopStore + `/destroy {"path":"db/main","versions":[1],"reason":"leaked","wait_days":30,"force":true}`
)

var secretOperations = map[string]operation{
	"listSecretStores":  {prepare: withSecrets, request: "GET /api/v1/secret-stores"},
	"createSecretStore": {request: createStore, status: 201},
	"readSecretStore":   {prepare: withSecrets, request: "GET " + shopStore},
	"deleteSecretStore": {setup: []string{createStore}, request: "DELETE " + shopStore, then: []string{"GET " + shopStore}},
	"listSecrets": {
		prepare: withSecrets, request: "GET " + shopStore + "/secrets",
		then: []string{"GET " + shopStore + "/secrets?prefix=db/&limit=1", "GET " + shopStore + "/secrets?prefix=db/r"},
	},
	"readSecretMetadata": {prepare: withSecrets, request: showSecret, random: []string{"created_by"}},
	"changeSecretMetadata": {
		prepare: withSecrets, then: []string{showSecret}, random: []string{"created_by"},
		setup: []string{
			"POST " + shopStore + `/metadata {"path":"db/main","labels":[{"name":"a","value":""},{"name":"b","value":"2"}]}`,
		},
		request: "POST " + shopStore + `/metadata {"path":"db/main","labels":[{"name":"team","value":"web"}],` +
			`"remove_labels":["a"],"require_cas":true}`,
	},
	"deleteSecretVersions": {
		prepare: withSecrets, request: deleteFirst, then: []string{showSecret}, random: []string{"created_by"},
	},
	"undeleteSecretVersions": {
		prepare: withSecrets, setup: []string{deleteFirst}, then: []string{showSecret}, random: []string{"created_by"},
		request: "POST " + shopStore + `/undelete {"path":"db/main","versions":[1]}`,
	},
	"destroySecret": {
		prepare: withSecrets, request: destroyFirst, extraFields: `"all":true`, random: []string{"created_by"},
		then: []string{
			showSecret, "POST " + shopStore + `/destroy {"path":"db/main","all":true,"reason":"retired","force":true}`,
			"GET " + shopStore + "/secrets?prefix=db/m",
		},
	},
	"importSecret": {
		setup: []string{createStore},
		then: []string{
			"POST " + shopStore + `/import {"path":"db/main","source":"vault/kv","source_name":"main",` +
				`"created_at":"2021-01-02T03:04:05Z","current_version":1}`,
			"GET " + shopStore + "/secrets?prefix=db/", showSecret,
		},
		request: "POST " + shopStore + `/import {"path":"db/main","labels":[{"name":"team","value":"web"}],` +
			`"require_cas":true,"max_versions":5,"delete_version_after":"24h","created_at":"2020-01-02T03:04:05Z",` +
			`"source":"vault/kv","source_name":"main","update":true,"adopt":true,` +
			`"current_version":3,"dry_run":false,"version":{"version":2,"created_at":"2020-02-02T03:04:05Z",` +
			`"expires_at":"2099-01-02T03:04:05Z","value":"eyJhIjoiYiJ9"}}`,
	},
	"cancelSecretDestruction": {
		prepare: withSecrets, setup: []string{destroyFirst}, then: []string{showSecret}, random: []string{"created_by"},
		request: "POST " + shopStore + `/cancel-destroy {"path":"db/main","versions":[1]}`,
	},
}

// withSecrets creates the store "shop" and an application that writes db/main twice, db/replica and token.
func withSecrets(f *fixture) {
	f.tb.Helper()
	f.mustRun(createStore)
	ctx := f.tb.Context()
	app, err := f.Engine.Applications.CreateApplication(ctx, f.Call(), applications.ApplicationSpec{
		Name: "writer", SecretGrants: []entity.SecretGrant{{Store: "shop", Path: "*", Read: true, Write: true}},
	})
	f.Check(err)
	token, _, err := f.issuer.IssueAccess(ctx, app)
	f.Check(err)
	subject, err := f.config.Auth.Verify(token)
	f.Check(err)
	for _, path := range []string{"db/main", "db/main", "db/replica", "token"} {
		_, err := f.Engine.Secrets.WriteSecret(ctx, &usecase.Call{Subject: subject}, secrets.Ref{Store: "shop", Path: path},
			[]byte(`{"password":"hunter2"}`), nil)
		f.Check(err)
	}
}

func TestSecretStoreNamedLikeATransitMount(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *server.Config) { c.Vault = &server.VaultConfig{TransitMounts: []string{"shop"}} })
	if a := f.run(createStore); a.StatusCode != http.StatusBadRequest {
		t.Errorf("%s, want 400", a.Status)
	}
}

func TestSecretPlans(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	withSecrets(f)
	preview := func(act, target string) response {
		return f.run(`POST /api/v1/plan {"act":"` + act + `","target":"` + target + `"}`)
	}
	plan := func(act, target string) wire.ActPlan {
		return decodeResponse[wire.ActPlan](t, preview(act, target), http.StatusOK)
	}
	for _, c := range []struct{ act, target, says string }{
		{"secret.delete", "shop/db/main@latest", "1 version (2)"},
		{"secret.delete", "shop/db/main@1,9", "1 version (1)"},
		{"secret.destroy", "shop/db/main@all", "2 versions (1, 2)"},
		{"secret-store.delete", "shop", "revoked"},
	} {
		effects := strings.Join(plan(c.act, c.target).Effects, " ")
		if !strings.Contains(effects, c.says) || !strings.Contains(effects, "1 application (writer)") {
			t.Errorf("%s of %s: %s", c.act, c.target, effects)
		}
	}
	for target, want := range map[string]int{"shop/db/main": 400, "shop/db/main@x": 400, "shop/db@1": 404} {
		if a := preview("secret.delete", target); a.StatusCode != want {
			t.Errorf("%s: %s, want %d", target, a.Status, want)
		}
	}
	// A version that awaits destruction cannot be deleted, so the order matters.
	for _, step := range [][2]string{{"secret.delete", deleteFirst}, {"secret.destroy", destroyFirst}} {
		act, request := step[0], step[1]
		for target, want := range map[string]int{"shop/token@1": 400, "shop/db/main@2": 400, "shop/db/main@1": 200} {
			if a := f.run(request, withHeader(wire.PlanHeader, plan(act, target).Plan)); a.StatusCode != want {
				t.Errorf("%s with the plan for %s: %s, want %d", act, target, a.Status, want)
			}
		}
	}
}
