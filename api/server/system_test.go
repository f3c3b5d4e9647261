package server_test

import "cryptoserve/engine/record/entity"

var systemOperations = map[string]operation{
	"live":        {request: "GET /health/live"},
	"ready":       {request: "GET /health/ready"},
	"state":       {request: "GET /health/state"},
	"openapi":     {request: "GET /openapi.yaml", contains: []string{"openapi: 3."}},
	"openapiJSON": {request: "GET /openapi.json", contains: []string{`{"openapi":"3.`}},
	"algorithms": {request: "GET /api/v1/algorithms", contains: []string{
		`{"name":"AES-256-GCM","class":"aead","key_bits":256,"security_bits":256,"quantum_safe":true,`,
		`"source":"SP 800-38D","approved_algorithm":"yes","runs_in":"module",`, `"max_plaintext":68719476704`,
		`"token_keys":true,"protect":true,"process":true`,
		`{"name":"BLAKE2b-256","class":"hash",`, `"source":"RFC 7693","approved_algorithm":"no","runs_in":"library"`,
	}},
	"fips": {request: "GET /api/v1/system/fips", contains: []string{
		`{"mode":"disabled","module":"`, `"AES-256-CCM"`, `"stream encryption"`, `"validated_only":false`,
		"whether the HSM is FIPS-validated",
	}},
	"checkFIPS":     {request: "GET /api/v1/system/fips/check?validated_only=true", contains: []string{`"not_checked":["`}},
	"listInventory": {request: "GET /api/v1/inventory?limit=2", contains: []string{`"kind":"context"`, `"quantum_safe":"yes"`}},
	"overview": {
		prepare: func(f *fixture) {
			f.requireApproval(entity.ActionDestroyKey)
			f.run(destroyVersion, withToken(sessionToken(bob)))
			f.requestJoin()
		},
		request: "GET /api/v1/overview",
	},
}
