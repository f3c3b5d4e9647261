package main

func init() {
	cannedOf = append(cannedOf, map[string]string{
		"POST /api/v1/secret-stores/old/destroy": `{}`,
		"GET /api/v1/secret-stores/old/metadata": `{"store":"old","path":"db","versions":[` +
			`{"version":1,"destroy_at":"2031-01-08T00:00:00Z"},` +
			`{"version":2,"destroy_at":"2031-01-31T00:00:00Z","destroy_delay":"it was used"}]}`,
		"POST /api/v1/legacy-imports/7/destroy": `{}`,
	})
}

const cannedLegacyImports = `{"imports":[{"master":7,"contexts":[],"destroy_at":"2031-01-08T00:00:00Z"}]}`
