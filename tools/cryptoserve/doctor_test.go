package main

func init() {
	cannedOf = append(cannedOf, map[string]string{
		"GET /api/v1/overview": `{"summary":"All well.","state":"operational","reasons":[],"waiting":[{"kind":"approval","id":"approval_1",` +
			`"what":"key.destroy invoices","due":"2031-01-08T00:00:00Z","next_step":"decide"}]}`,
		// A user has pasted an access token into a name field.
		"GET /api/v1/backups": `{"targets":[{"name":"` + goodToken + `","place":"a directory"}],"backups":[],"runs":[]}`,
	})
}
