package server_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

const (
	protectedContext = `POST /api/v1/contexts {"name":"cards","description":"d","rotation_days":9,"rotate_after":100000,` +
		`"self_service":true,"client_key_seconds":60,"algorithm_policy":{"allowed_algorithms":["AES-256-GCM"],` +
		`"minimum_bits":256,"allowed_ciphers":["AES"],"allowed_modes":["gcm"]},"algorithm":"AES-256-GCM",` +
		`"layers":{"data_identity":{"category":"general","sensitivity":"low","pci":true}}}`
	cardsPath    = "/api/v1/contexts/cards"
	limitedGrant = `{"context":"user-pii","decrypt":true,"budget":{"records":5,"bytes":6,"seconds":7}}`
	limitedApp   = "PUT " + applicationPath + ` {"team":"t","description":"d","grants":[` + limitedGrant + `],` +
		`"prefix_grants":[{"pattern":"a*","decrypt":true,"budget":{"records":5,"seconds":7}}]}`
	limitedTenant = `PUT /api/v1/settings {"address_rate":{"per_second":1000,"burst":2000},` +
		`"subject_rate":{"per_second":3000,"burst":4000},"context_rate":{"per_second":500,"burst":6000},` +
		`"decrypt_budget":{"records":7,"bytes":8,"seconds":9},"approvals":[],"destroy_wait_days":90,"revision":1}`
)

// memberEdits returns an edit for each member, which is given as JSON.
func memberEdits(operation, request string, members ...string) (edits []fieldEdit) {
	for _, member := range members {
		field := strings.Split(member, `"`)[1]
		edits = append(edits, fieldEdit{operation, field, request + " {" + member + "}"})
	}
	return edits
}

var editedRecords = map[string]*editedRecord{
	"context": {
		setup: []string{protectedContext, "POST " + cardsPath + "/rotate"}, read: []string{"GET " + cardsPath},
		replacement: "changeContext",
		members:     "revision description algorithm_policy layers rotation_days rotate_after self_service consistency client_key_seconds",
		edits: append(memberEdits("changeContext", "PUT "+cardsPath, `"description":"e"`, `"rotation_days":8`,
			`"rotate_after":200000`, `"self_service":false`, `"client_key_seconds":30`, `"layers":{}`, `"algorithm_policy":{}`),
			fieldEdit{"setContextMinimum", "minimum_version", "PUT " + cardsPath + `/minimum-version {"version":2,"force":true}`}),
	},
	"strict context": {
		setup: []string{`POST /api/v1/contexts {"name":"cards","consistency":"strict"}`}, read: []string{"GET " + cardsPath},
		replacement: "changeContext", members: "revision description consistency",
		edits: memberEdits("changeContext", "PUT "+cardsPath, `"description":"e"`, `"consistency":"lease"`),
	},
	"application": {
		prepare: withSecrets, setup: []string{limitedApp}, read: []string{"GET " + applicationPath},
		replacement: "changeApplication", optionalRevision: true,
		members: "revision team description grants prefix_grants secret_grants signing_grants",
		edits: memberEdits("changeApplication", "PUT "+applicationPath, `"team":"u"`, `"description":"e"`, `"grants":[]`,
			`"prefix_grants":[]`, `"secret_grants":[{"store":"shop","path":"other","read":true}]`,
			`"signing_grants":[{"context":"user-pii"}]`),
	},
	"policy": {
		setup: []string{enforcePolicy}, read: []string{"GET " + policyPath},
		replacement: "changePolicy", optionalRevision: true,
		members: "revision description expression message enforcement contexts operations enabled",
		edits: memberEdits("changePolicy", "PUT "+policyPath, `"description":"e"`, `"expression":"!context.pci"`, `"message":"m"`,
			`"enforcement":"warn"`, `"contexts":["user-pii"]`, `"operations":["process"]`, `"enabled":false`),
	},
	"settings": {
		setup: []string{limitedTenant}, read: []string{"GET /api/v1/settings"},
		replacement: "changeSettings",
		members:     "revision address_rate subject_rate context_rate decrypt_budget approvals destroy_wait_days",
		edits: memberEdits("changeSettings", "PUT /api/v1/settings", `"address_rate":{"per_second":0,"burst":0}`,
			`"subject_rate":{"per_second":0,"burst":0}`, `"context_rate":{"per_second":0,"burst":0}`, `"decrypt_budget":{}`,
			`"destroy_wait_days":30`, `"resident_key_limit":5`, `"operator_audit_scope":"appliance"`, `"forbid_transit_format":true`),
	},
	"backup schedule": {
		setup: []string{setSchedule}, read: []string{"GET /api/v1/backup-schedule", "GET " + clusterPath},
		replacement: "setBackupSchedule", members: "revision every_minutes target keep days weeks months rehearse_minutes",
		edits: append(memberEdits("setBackupSchedule", "PUT /api/v1/backup-schedule", `"keep":9`, `"every_minutes":90`,
			`"rehearse_minutes":90`, `"days":9`, `"weeks":9`, `"months":9`),
			fieldEdit{"changeDualControl", "dual_control", "POST " + clusterPath + `/dual-control {"action":"enable","users":["alice"]}`}),
	},
	"cluster settings": {
		setup: []string{setMetricsToken}, read: []string{showClusterSettings},
		edits: []fieldEdit{
			{"changeClusterSettings", "values/limits.streams", changeClusterSettings + `{"set":{"limits.streams":13},"confirm":true}`},
			{"changeClusterSettings", "values/metrics.token", changeClusterSettings + `{"unset":["metrics.token"],"confirm":true}`},
		},
	},
	"key": {
		read: []string{"GET " + invoicesPath},
		edits: []fieldEdit{
			{"setKeyRotation", "rotation_days", "PUT " + invoicesPath + `/rotation {"days":30}`},
			{"setKeyMinimum", "minimum_version", "PUT " + invoicesPath + `/minimum-version {"version":2,"force":true}`},
		},
	},
	"secret": {
		prepare: withSecrets, read: []string{showSecret},
		edits: []fieldEdit{
			{"changeSecretMetadata", "labels", "POST " + shopStore + `/metadata {"path":"db/main","labels":[{"name":"z","value":"1"}]}`},
			{"changeSecretMetadata", "require_cas", "POST " + shopStore + `/metadata {"path":"db/main","require_cas":true}`},
			{"changeSecretMetadata", "max_versions", "POST " + shopStore + `/metadata {"path":"db/main","max_versions":7}`},
		},
	},
	"signing object": {
		prepare: withSigningGrant, setup: []string{storeCertificate}, read: []string{"GET " + objectsPath},
		edits: []fieldEdit{
			{"labelSigningObject", "objects/0/label", "PUT " + objectPath + ` {"label":"ca"}`},
			{"labelSigningObject", "objects/0/id", "PUT " + objectPath + ` {"id":"Aw=="}`},
		},
	},
	"user": {
		read:   []string{"GET /api/v1/users/" + alice},
		hidden: func(f *fixture) any { return f.tenant().User(alice).Password },
		edits: []fieldEdit{
			{"setUserRoles", "roles", "PUT /api/v1/users/" + alice + `/roles {"roles":["owner","operator","viewer"]}`},
			{"changePassword", "hidden", `PUT /api/v1/account/password {"current":"` + userPassword + `","new":"` + newPassword + `"}`},
		},
	},
	"issuers": {
		setup: []string{addIssuer}, read: []string{"GET /api/v1/issuers"},
		edits: []fieldEdit{
			{"setIssuerKeys", "issuers/0", setKeysRequest(2)},
			{"createIssuer", "issuers/1", addIssuerRequest("other", "https://other.example.org", "keys")},
		},
	},
	"audit holds": {
		setup: []string{setHold}, read: []string{"GET " + holdsPath},
		edits: []fieldEdit{
			{"setAuditHold", "holds", strings.Replace(setHold, "case-17", "case-18", 1)},
			{"setAuditHold", "holds", strings.Replace(setHold, "case-17", "case-19", 1)},
		},
	},
}

func TestInvariant29OmissionWeakensNothing(t *testing.T) {
	t.Parallel()

	// An empty value marks a member that may be omitted.
	for _, c := range []struct{ record, path, empty string }{
		{"context", "layers", "{}"},
		{"context", "layers.data_identity.pci", "false"},
		{"context", "algorithm_policy", "{}"},
		{"context", "algorithm_policy.allowed_algorithms", "[]"},
		{"context", "algorithm_policy.allowed_ciphers", "[]"},
		{"context", "algorithm_policy.allowed_modes", "[]"},
		{"context", "algorithm_policy.enforcement", ""},
		{"context", "rotation_days", "0"},
		{"context", "rotate_after", "0"},
		{"context", "description", ""},
		{"context", "self_service", ""},
		{"context", "client_key_seconds", ""},
		{"strict context", "consistency", `"lease"`},
		{"application", "grants.budget", "{}"},
		{"application", "grants.budget.bytes", "0"},
		{"application", "prefix_grants.budget", "{}"},
		{"settings", "decrypt_budget", "{}"},
		{"settings", "decrypt_budget.records", "0"},
	} {
		t.Run(c.record+"/"+c.path, func(t *testing.T) {
			t.Parallel()
			r := editedRecords[c.record]
			f := r.open(t)
			before := r.fields(f)

			method, path, _ := f.parse(r.edits[0].request)
			body := r.currentMembers(f)
			parent, name := keptField{path: c.path}.locate(body)
			request := func() string { return method + " " + path + " " + toJSON(t, body) }

			delete(parent, name)
			if c.empty != "" {
				checkOmissionRejected(t, f.run(request()), c.path, c.empty)
				parent[name] = nil
				checkOmissionRejected(t, f.run(request()), c.path, c.empty)
				checkChanged(t, "rejected", before, r.fields(f))

				parent[name] = json.RawMessage(c.empty)
			}

			f.mustRun(request())
			after := r.fields(f)
			after["/revision/"] = before["/revision/"]
			if isDefault := name == "enforcement"; !isDefault && maps.Equal(before, after) {
				t.Error("the record is unchanged")
			}
		})
	}
}

func checkOmissionRejected(t *testing.T, reply response, path, empty string) {
	t.Helper()
	if reply.StatusCode != http.StatusBadRequest {
		t.Fatalf("got %s: %s, want 400", reply.Status, reply.body)
	}

	var named wire.ProblemField
	if fields := reply.problem(t).Errors; len(fields) == 1 {
		named = fields[0]
	}
	if strings.ReplaceAll(named.Field, "[0]", "") != path || !strings.Contains(named.Detail, "or "+empty+" to") {
		t.Errorf("got %s, want an error that names %s and %s", reply.body, path, empty)
	}
}
