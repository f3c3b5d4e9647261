package server_test

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

const (
	policyPath   = "/api/v1/policies/strong"
	policyFields = `"description":"d","expression":"false","message":"m","enforcement":"warn",` +
		`"contexts":["user-pii"],` +
		`"operations":["protect"],"enabled":false`
	createPolicy  = `POST /api/v1/policies {"name":"strong",` + policyFields + "}"
	replayPolicy  = `POST /api/v1/policies/replay {"expression":"true","from":"2025-01-01T00:00:00Z"` // closing brace omitted
	enforcePolicy = `POST /api/v1/policies {"name":"strong","expression":"true","enforcement":"enforce"}`
)

var policyOperations = map[string]operation{
	"listPolicies": {setup: []string{createPolicy}, request: "GET /api/v1/policies"},
	"policyDefaults": {
		request:  "GET /api/v1/policy-defaults",
		contains: []string{`{"policies":[{"name":"`, `"expression":"`, `"contexts":[],`, `"enabled":true`},
	},
	"createPolicy": {request: createPolicy, status: 201},
	"readPolicy":   {setup: []string{createPolicy}, request: "GET " + policyPath},
	"changePolicy": {
		prepare: func(f *fixture) {
			f.mustRun(enforcePolicy)
			f.Clock.Advance(time.Second)
		},
		request: "PUT " + policyPath + " {" + policyFields + "}",
	},
	"deletePolicy": {
		setup: []string{createPolicy}, request: "DELETE " + policyPath, then: []string{"GET " + policyPath},
	},
	"testPolicy": {
		setup: []string{warnOnAlgorithm, warnAlways},
		request: `POST /api/v1/policies/test {"context":"user-pii","operation":"crypto.encrypt",` +
			`"application":"<app>",` +
			`"algorithm":"AES-128-GCM","expression":"1 / (data.size - 7) == 1","bytes":7}`,
	},
	"replayPolicy": {
		setup: []string{encryptHello, postCrypto + "rewrap" + ciphertextIn, postCrypto + "datakey" + dataKeyIn,
			createPolicy},
		request: `POST /api/v1/policies/replay {"name":"strong","expression":"1 / (data.size - 5) == 1",` +
			`"contexts":["user-pii"],` +
			`"operations":["protect"],"from":"2026-01-01T00:00:00Z","to":"2026-01-01T00:00:01Z"}`,
		extraFields: `"after":"x"`, then: []string{replayPolicy + `,"after":"x"}`},
	},
}

func TestOmittedEnforcementWeakensNoPolicy(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun(enforcePolicy)

	for _, member := range []string{"", `,"enforcement":null`, `,"enforcement":""`} {
		f.run("PUT " + policyPath + ` {"expression":"true"` + member + "}") // either rejected or enforced
		if stored := f.run("GET " + policyPath).body; !strings.Contains(string(stored), `"enforcement":"enforce"`) {
			t.Errorf("after an update with %q, the policy is %s", member, stored)
		}
	}
}

// TestPolicyBodies sends values that have the right type but are invalid.
func TestPolicyBodies(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for name, c := range map[string]struct{ method, path, body, field string }{
		"format":              {"PUT", "/api/v1/contexts/a", `{"revision":1,"format":6}`, "format"},
		"rotation":            {"PUT", "/api/v1/contexts/a", `{"revision":1,"rotation_days":3651}`, "rotation_days"},
		"negative rotation":   {"POST", "/api/v1/contexts", `{"name":"a","rotation_days":-1}`, "rotation_days"},
		"enforcement":         {"PUT", "/api/v1/contexts/a", `{"revision":1,"algorithm_policy":{"enforcement":"block"}}`, "algorithm_policy.enforcement"},
		"bits":                {"PUT", "/api/v1/contexts/a", `{"revision":1,"algorithm_policy":{"minimum_bits":65536}}`, "algorithm_policy.minimum_bits"},
		"policy enforcement":  {"PUT", "/api/v1/policies/a", `{"expression":"true","enforcement":"block"}`, "enforcement"},
		"no revision":         {"PUT", "/api/v1/contexts/a", `{}`, "revision"},
		"no category":         {"POST", "/api/v1/context-explanations", `{"layers":{"data_identity":{"sensitivity":"low"}}}`, "layers.data_identity.category"},
		"long expression":     {"PUT", "/api/v1/policies/a", `{"expression":"` + strings.Repeat("a", 4097) + `","enforcement":"warn"}`, "expression"},
		"long example":        {"POST", "/api/v1/context-explanations", `{"layers":{"data_identity":{"category":"a","sensitivity":"a","examples":["` + strings.Repeat("a", 129) + `"]}}}`, "layers.data_identity.examples[0]"},
		"lifetime in years":   {"POST", "/api/v1/context-explanations", `{"layers":{"threat_model":{"protection_lifetime_years":1.5}}}`, "layers.threat_model.protection_lifetime_years"},
		"a name in the body":  {"PUT", "/api/v1/policies/a", `{"name":"b","expression":"true","enforcement":"warn"}`, "name"},
		"enabled as a number": {"PUT", "/api/v1/policies/a", `{"expression":"true","enforcement":"warn","enabled":1}`, "enabled"},
	} {
		t.Run(name, func(t *testing.T) {
			a := f.do(t, c.method, c.path, c.body)
			p := a.problem(t)
			if a.StatusCode != http.StatusBadRequest || len(p.Errors) != 1 || p.Errors[0].Field != c.field {
				t.Errorf("got %s: %s, want 400 for field %s", a.Status, a.body, c.field)
			}
		})
	}
}

// TestLongestTexts checks that strings of the maximum length are accepted.
func TestLongestTexts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for path, body := range map[string]string{
		"/api/v1/policies": `{"name":"a","expression":"true` + strings.Repeat(" ", 4092) + `","message":"` +
			strings.Repeat("m", 256) + `","enforcement":"warn"}`,
		"/api/v1/context-explanations": `{"layers":{"data_identity":{"category":"general","sensitivity":"low",` +
			`"examples":["` + strings.Repeat("a", 128) + `"]}}}`,
	} {
		if a := f.do(t, "POST", path, body); a.StatusCode >= 300 {
			t.Errorf("%s: got %s: %s, want a status below 300", path, a.Status, a.body)
		}
	}
}
