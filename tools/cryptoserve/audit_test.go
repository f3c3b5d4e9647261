package main

func init() {
	cannedOf = append(cannedOf, map[string]string{
		"GET /api/v1/audit": `{"records":[],"missing":[],"absent":"it was changed or removed"}`,
		"GET /api/v1/audit/usage": `{"usage":[{"month":"2026-12","tenant":"tenant_1","subject":"app_1","name":"=shop","action":"crypto.encrypt","calls":3,` +
			`"items":0,"refused":0}],"since":"2026-12-01T00:00:00Z","missing":[],"warnings":["some records were lost"]}`,
	})
}
