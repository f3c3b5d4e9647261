package server_test

import (
	"net/http"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
)

// allLayers has a value in every field.
const allLayers = `"layers":{"data_identity":{"category":"health","subcategory":"s","sensitivity":"high",` +
	`"usage_context":"at_rest","pii":true,"phi":true,"pci":true,"notification_required":true,"examples":["e"]},` +
	`"regulatory":{"frameworks":["HIPAA"],"cross_border_allowed":true,` +
	`"data_residency":{"allowed_regions":["eu"],"prohibited_regions":["us"]},` +
	`"retention":{"minimum_days":1,"maximum_days":2,"deletion_method":"secure_delete"}},` +
	`"threat_model":{"adversaries":["nation_state"],"attack_vectors":["v"],"protection_lifetime_days":3},` +
	`"access_patterns":{"frequency":"rare","operations_per_second":4,"latency_requirement_ms":5,` +
	`"batch_operations":true,"search_required":true}}`

const contextFields = `"description":"d","algorithm":"AES-256-CCM","format":3,"rotation_days":9,` +
	`"rotate_after":100000,` +
	`"self_service":true,"consistency":"strict","algorithm_policy":{"enforcement":"warn",` +
	`"allowed_algorithms":["AES-256-GCM"],"minimum_bits":128,"require_quantum_safe":true,"allowed_ciphers":["AES"],` +
	`"allowed_modes":["gcm","ccm"]},` + allLayers

const piiPath = "/api/v1/contexts/user-pii"

var contextOperations = map[string]operation{
	"listContexts": {request: "GET /api/v1/contexts"},
	"createContext": {
		request: `POST /api/v1/contexts {"name":"new","derivation":"deterministic",` + contextFields + "}", status: 201,
		extraFields: `"client_key_seconds":60`,
		then:        []string{`POST /api/v1/contexts {"name":"local","client_key_seconds":60}`},
	},
	"rotateContext": {request: rotatePII},
	"readContext":   {setup: []string{rotatePII}, request: "GET " + piiPath},
	"changeContext": {
		setup: []string{warnOnAlgorithm}, request: "PUT " + piiPath + ` {"revision":1,` + contextFields + "}",
		extraFields: `"client_key_seconds":60`,
	},
	"deleteContext": {
		prepare: func(f *fixture) {
			const version = "POST /api/v1/key-versions/<.key_id>/"
			f.mustRun(`POST /api/v1/contexts {"name":"new"}`, version+"deactivate", version+"destroy"+withReason)
			due := f.tenant().Version(f.vars[".key_id"]).DestroyAt
			f.Apply(command.DestroyVersion{Tenant: enginetest.TenantID, Key: f.vars[".key_id"], At: due})
			f.mustRun("POST /api/v1/contexts/new/disable")
		},
		request: "DELETE /api/v1/contexts/new", then: []string{"GET /api/v1/contexts/new"},
	},
	"disableContext": {request: "POST " + piiPath + "/disable {}"},
	"enableContext":  {setup: []string{"POST " + piiPath + "/disable"}, request: "POST " + piiPath + "/enable {}"},
	"explainContext": {request: "POST /api/v1/context-explanations {" + allLayers + "}"},
	"planAct":        {request: `POST /api/v1/plan {"act":"context.rotate","target":"user-pii"}`},
}

func TestRotateContextNeedsNoBody(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i, body := range []string{"", "{}"} {
		previous := f.tenant().Context("user-pii").ActiveKey
		got := decodeResponse[wire.RotateResponse](t, f.do(t, "POST", piiPath+"/rotate", body), http.StatusOK)
		want := wire.RotateResponse{
			Context: "user-pii", KeyID: f.tenant().Context("user-pii").ActiveKey, Version: uint32(i + 2),
			Previous: previous, MessageKeysExpireAt: "2026-01-01T00:01:15Z",
		}
		if got != want {
			t.Errorf("body %q: got %+v, want %+v", body, got, want)
		}
	}
	if r := f.Audit.Last(t); r.Subject != alice || r.Source != "127.0.0.1" || r.Latency == 0 {
		t.Errorf("recorded %+v", r)
	}
}
