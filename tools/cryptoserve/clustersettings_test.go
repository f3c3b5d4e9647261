package main

func init() { //nolint:gochecknoinits // each file adds its own answers
	const changes = `"changes":[{"field":"fips.mode","after":"\"preferred\""}]`
	cannedOf = append(cannedOf, map[string]string{
		"GET /api/v1/cluster/settings": `{"revision":4,"changed_by":"olga","changed_at":"2031-01-01T00:00:00Z","values":{` +
			`"limits.request_memory_bytes":201326592,"sign_in.providers":[{"name":"corp","bind_password":"REDACTED",` +
			`"role_mapping":{"CN=Key Admins,DC=org":["admin"]}}]},"keys":[` +
			`{"name":"limits.request_memory_bytes","summary":"Memory"},{"name":"sign_in.providers","summary":"Providers"},` +
			`{"name":"kmip.listen","summary":"KMIP"}],"quotas":[{"name":"quotas.keys_per_tenant","limit":10,` +
			`"default":100000,"used":8,"nearly_full":true,"tenant":"shop"}],"nodes":[` +
			`{"id":"node_1","name":"host-1","reachable":true,"reported":true,"revision":4,"overridden":["vault.enabled"],` +
			`"from_file":[{"key":"kmip.listen","value":":5696"}],"from_setup":[{"key":"fips.mode","value":"enabled"}],` +
			`"pending":["fips.mode"],"rejected":["kmip.listen: port in use"]},{"id":"node_2","name":"host-2"}],` +
			`"differences":[{"key":"vault.enabled","nodes":[{"node":"host-1","value":"false"},` +
			`{"node":"host-3","value":"true"}]}],` +
			`"request":{"id":"request_1","requested_by":"adam","expires_at":"2031-01-02T00:00:00Z",` + changes + `}}`,
		"PATCH /api/v1/cluster/settings": `{"outcome":"pending","revision":4,"request":"request_1","approvers":["olga"],` +
			changes + `,"nodes":[{"name":"host-1","checked":true,"restart":["fips.mode"]},{"name":"host-2"}]}`,
		"POST /api/v1/cluster/settings/adopt": `{"outcome":"applied","revision":5,"skipped":["backup.targets: a directory"],` +
			changes + `,"nodes":[{"name":"host-1","checked":true,"overridden":["fips.mode"]}]}`,
		"POST /api/v1/cluster/settings/approve": `{"outcome":"applied","revision":5,` + changes + `}`,
		"POST /api/v1/cluster/settings/reject":  `{}`,
	})
}
