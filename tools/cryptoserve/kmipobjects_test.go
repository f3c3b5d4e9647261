package main

func init() {
	const locked = `{"id":"id-1","store":"lb","type":"symmetric-key","state":"active","names":["new"],"sensitive":true,` +
		`"name_conflicts":[{"name":"lb","object":"id-3"}],"locks":[{"cause":"sensitive","locked_at":"2031-01-01T00:00:00Z"},` +
		`{"cause":"attributes","locked_at":"2031-01-01T00:00:00Z","restores":[{"name":"Name","value":"lb"},` +
		`{"name":"x-host","value":"esx1"}],"replaces":[{"name":"x-host","value":"esx2"}]}]}`
	cannedOf = append(cannedOf, map[string]string{
		"GET /api/v1/kmip/objects/id-1":          locked,
		"POST /api/v1/kmip/objects/id-1/recover": locked,
		"POST /api/v1/kmip/objects/id-2/unlock": `{"id":"id-2","store":"lb","type":"symmetric-key","state":"active","names":["lb (id-2)"],` +
			`"name_conflicts":[{"name":"lb","object":"id-3"}],"replaced":[{"name":"x-host","value":"esx2"}]}`,
	})
}
