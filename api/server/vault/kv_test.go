package vault_test

import (
	"strconv"
	"strings"
	"sync"
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
)

// loginForSecrets creates an application with one grant in the store "secret", and uses it for later requests.
func (f *fixture) loginForSecrets(name, path string, read, write bool) {
	f.tb.Helper()
	app, err := f.Engine.Applications.CreateApplication(f.tb.Context(), f.Call(), applications.ApplicationSpec{
		Name: name, SecretGrants: []entity.SecretGrant{{Store: "secret", Path: path, Read: read, Write: write}},
	})
	f.Check(err)
	f.token, _, err = f.issuer.IssueAccess(f.tb.Context(), app)
	f.Check(err)
}

// newKVFixture creates the stores "secret" and "other", and logs in with full access to the first.
func newKVFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	for _, name := range []string{"secret", "other"} {
		_, err := f.Engine.Secrets.CreateSecretStore(t.Context(), f.Call(), name)
		f.Check(err)
	}
	f.loginForSecrets("everything", "*", true, true)
	return f
}

func (f *fixture) putSecret(path, data string) response {
	f.tb.Helper()
	return f.do("POST", "secret/data/"+path, `{"data":`+data+`}`)
}

func TestKVValuesRoundTrip(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	const value = `{"z":12345678901234567890123,"a":[1.10,-0,1e400,null],"s":" <\u00e9é\"\n","":{}}`
	f.do("GET", "secret/data/a/b", "").want(404, `{"errors":[]}`)
	f.do("PUT", "secret/data/a/b", `{"options":{},"cas":0,"data": `+strings.ReplaceAll(value, ",", " ,\n")+`}`).
		want(200, `"custom_metadata":null`, `"deletion_time":""`).is("data.version", "1")
	f.putSecret("a/b", `{}`).want(200).is("data.version", "2")
	for _, query := range []string{"", "?version=", "?version=0", "?version=2"} {
		f.do("GET", "secret//data/a/b"+query, "").want(200, `"data":{"data":{},`).is("data.metadata.version", "2")
	}
	f.do("GET", "secret/data/a/b?version=1", "").want(200, `"data":{"data":`+value+`,"metadata":{`)
	f.do("GET", "secret/data/a/b?version=3", "").want(404, `{"errors":[]}`)

	padding := strings.Repeat("x", entity.DefaultSecretBytes-len(`{"a":""}`))
	f.putSecret("large", `{ "a": "`+padding+`" }`).want(200)
	f.do("GET", "secret/data/large", "").want(200).is("data.data.a", padding)
	f.putSecret("large", `{"ab":"`+padding+`"}`).want(500, "split it")
	f.do("PATCH", "secret/data/large", `{"data":{"b":1}}`).want(500, "split it")
}

func TestKMIPStoresAreNotMounts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.AddKMIPObject("secret", "id-1", enginetest.KMIPKey())
	f.AddUser(entity.User{ID: "ann", Name: "ann", Roles: []entity.Role{entity.Owner}})
	f.loginForSecrets("client", "*", true, true)
	f.do("GET", "secret/data/id-1", "").want(404)
	f.putSecret("id-1", `{}`).want(500, "KMIP store")
	for _, f.token = range []string{f.token, enginetest.SessionToken("ann")} {
		if mount := f.do("GET", "sys/mounts", "").want(200).get("data.secret/"); mount != nil {
			t.Errorf("the store is mounted as %v", mount)
		}
		f.do("GET", "sys/internal/ui/mounts/secret/id-1", "").want(400, "KMIP store")
		f.do("GET", "secret/metadata/id-1", "").want(404)
		f.do("LIST", "secret/metadata/", "").want(404)
	}
}

func TestKVCheckAndSet(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	write := func(method, cas string) response {
		return f.do(method, "secret/data/db", `{"data":{"a":1},"options":{"cas":`+cas+`}}`)
	}
	write("POST", "0").want(200)
	write("POST", "0").want(400, "check-and-set", "did not match the current version")
	write("POST", "-1").want(400, `["check-and-set parameter did not match the current version"]`)
	write("PATCH", "2").want(400, "check-and-set")
	write("PATCH", `"1"`).want(200).is("data.version", "2")
	write("POST", "null").want(200)
	f.do("POST", "secret/metadata/db", `{"cas_required":"true"}`).want(204)
	f.do("POST", "secret/metadata/db", `{"max_versions":0,"delete_version_after":"0s"}`).want(204)
	f.do("GET", "secret/metadata/db", "").want(200).is("data.cas_required", "true")
	write("POST", "null").want(400, "check-and-set")
	write("POST", "3").want(200)
	f.do("POST", "secret/data/new", `{"data":{},"cas":1}`).want(200, "cas has no effect")
}

func TestKVPatch(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	reader := f.token
	f.loginForSecrets("writer", "db", false, true)
	const patch = `{"data":{"user":"shop","old":null}}`
	f.do("PATCH", "secret/data/db", patch).want(404)
	f.putSecret("db", `{"password":"hunter2","old":1}`).want(200)
	if body := f.do("PATCH", "secret/data/db", patch).want(200).Body.String(); strings.Contains(body, "hunter2") {
		t.Errorf("a patch returned the value: %s", body)
	}
	f.do("GET", "secret/data/db", "").want(403, "permission denied")

	var writers sync.WaitGroup
	fields := []string{"a", "b", "c", "d"}
	for _, name := range fields {
		writers.Go(func() { f.do("PATCH", "secret/data/db", `{"data":{"`+name+`":1}}`) })
	}
	writers.Wait()
	f.token = reader
	f.do("GET", "secret/data/db?version=2", "").want(200, `{"password":"hunter2","user":"shop"}`)
	for _, name := range fields {
		f.do("GET", "secret/data/db", "").want(200).is("data.data."+name, "1").is("data.metadata.version", "6")
	}

	f.do("DELETE", "secret/data/db", "").want(204)
	f.do("PATCH", "secret/data/db", patch).want(404)
}

func TestKVDeletion(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	for n := 1; n <= 12; n++ { // more than Vault keeps
		f.putSecret("db", `{"n":`+strconv.Itoa(n)+`}`).want(200)
		limit := `"max_versions":0,`
		if n >= 10 {
			limit = `"max_versions":2147483647,`
		}
		f.do("GET", "secret/metadata/db", "").want(200, limit)
	}
	f.do("DELETE", "secret/data/db", "").want(204)
	deleted := f.do("GET", "secret/data/db", "").want(404, `"data":{"data":null`).is("data.metadata.version", "12")
	if deleted.text("data.metadata.deletion_time") == "" {
		t.Error("a deleted version has no deletion time")
	}
	f.do("PUT", "secret/delete/db", `{"versions":["1","2",99]}`).want(204)
	f.do("GET", "secret/data/db?version=1", "").want(404)
	f.do("POST", "secret/undelete/db", `{"versions":[1,12]}`).want(204)
	f.do("GET", "secret/data/db?version=1", "").want(200).is("data.data.n", "1")
	f.do("GET", "secret/data/db?version=2", "").want(404)

	f.do("PUT", "secret/destroy/db", `{"versions":[3]}`).want(204)
	f.do("POST", "secret/undelete/db", `{"versions":[3]}`).want(204)
	f.do("GET", "secret/data/db?version=3", "").want(404).is("data.metadata.destroyed", "true")
	f.do("GET", "secret/metadata/db", "").want(200).is("data.current_version", "12").is("data.oldest_version", "1").
		want(200, `"max_versions":2147483647`).is("data.versions.3.destroyed", "true").is("data.versions.12.deletion_time", "")

	for range 2 { // the second time, the secret does not exist
		f.do("DELETE", "secret/metadata/db", "").want(204)
	}
	f.do("DELETE", "secret/data/db", "").want(204)
	f.do("GET", "secret/metadata/db", "").want(404, `{"errors":[]}`)
	f.do("GET", "secret/data/db?version=1", "").want(404, `{"errors":[]}`)
	f.do("POST", "secret/data/db", `{"data":{},"options":{"cas":0}}`).want(200)
}

// External Secrets labels a secret before it writes the first version.
func TestKVCustomMetadata(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	f.do("PATCH", "secret/metadata/db", `{"custom_metadata":{"a":"1"}}`).want(404)
	f.do("PUT", "secret/metadata/db", `{"custom_metadata":{"managed-by":"eso","a":"1"}}`).want(204)
	f.do("GET", "secret/metadata/db", "").want(200, `"versions":{}`).is("data.current_version", "0")
	f.do("GET", "secret/data/db", "").want(404, `{"errors":[]}`)
	f.do("POST", "secret/data/db", `{"data":{},"options":{"cas":0}}`).want(200).is("data.custom_metadata.a", "1")
	for _, step := range []struct{ method, body, want string }{
		{"POST", `{"cas_required":false,"custom_metadata":null}`, `{"a":"1","managed-by":"eso"}`},
		{"PATCH", `{"custom_metadata":{"a":null,"b":"2"}}`, `{"b":"2","managed-by":"eso"}`},
		{"POST", `{"custom_metadata":{"c":""}}`, `{"c":""}`},
		{"POST", `{"custom_metadata":{}}`, `null`},
	} {
		f.do(step.method, "secret/metadata/db", step.body).want(204)
		f.do("GET", "secret/data/db", "").want(200, `"custom_metadata":`+step.want)
	}
}

func TestKVList(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	f.do("LIST", "secret/metadata", "").want(404, `{"errors":[]}`)
	for _, path := range []string{"a", "a/b", "a/c/d", "z"} {
		f.putSecret(path, `{}`).want(200)
	}
	for path, want := range map[string]string{
		"?list=true": `["a","a/","z"]`, "/?list=1": `["a","a/","z"]`, "/a?list=true": `["b","c/"]`,
		"/a/c/?list=true": `["d"]`, "?list=true&after=a&limit=1": `["a/"]`,
	} {
		f.do("GET", "secret/metadata"+path, "").want(200, `"keys":`+want)
	}
	f.loginForSecrets("narrow", "a/c/*", true, false)
	f.do("LIST", "secret/metadata/a", "").want(200, `"keys":["c/"]`)
	for _, request := range []string{
		"GET data/z", "GET subkeys/z", "GET data/missing", "GET metadata/z", "POST data/a/c/d", "PATCH data/a/c/d", "DELETE data/a/c/d",
		"POST delete/a/c/d", "POST undelete/a/c/d", "POST destroy/a/c/d", "POST metadata/a/c/d", "DELETE metadata/a/c/d",
		"DELETE data/missing",
	} {
		method, path, _ := strings.Cut(request, " ")
		f.do(method, "secret/"+path, `{"data":{},"versions":[1]}`).want(403, "permission denied")
	}
}

func TestKVRejectsByName(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	for _, c := range []struct{ method, path, body, field string }{
		{"POST", "data/db", `{"password":"hunter2"}`, "data"},
		{"POST", "data/db", `{"data":["hunter2"]}`, "data"},
		{"PATCH", "data/db", `{"data":"hunter2"}`, "data"},
		{"POST", "data/db", `{"data":{},"options":7}`, "options"},
		{"POST", "data/db", `{"data":{},"options":{"cas":"hunter2"}}`, "cas"},
		{"POST", "data/db/", `{"data":{}}`, "path"},
		{"GET", "data/db?version=latest", "", "version"},
		{"POST", "delete/db", `{}`, "versions"},
		{"POST", "destroy/db", `{"versions":[]}`, "versions"},
		{"POST", "metadata/db", `{"max_versions":"all"}`, "max_versions"},
		{"PATCH", "metadata/db", `{"delete_version_after":"-1s"}`, "delete_version_after"},
		{"POST", "metadata/db", `{"metadata_cas":0}`, "metadata_cas"},
		{"POST", "metadata/db", `{"custom_metadata":{"a":[]}}`, "custom_metadata"},
		{"PATCH", "metadata/db", `{"custom_metadata":{"a":[]}}`, "custom_metadata"},
		{"POST", "config", `{"max_versions":"ten"}`, "max_versions"},
		{"POST", "config", `{"cas_required":"maybe"}`, "cas_required"},
	} {
		body := f.do(c.method, "secret/"+c.path, c.body).want(400, ": "+c.field+" ").Body.String()
		if strings.Contains(body, "hunter2") {
			t.Errorf("%s %s: the error quotes the value: %s", c.method, c.path, body)
		}
	}
	f.do("LIST", "secret/metadata", "").want(404)
	config := f.do("GET", "secret/config", "").want(200).is("data.max_versions", "0").is("data.cas_required", "false")
	f.do("POST", "secret/config", `{"max_versions":0,"cas_required":false,"delete_version_after":"`+
		config.text("data.delete_version_after")+`"}`).want(204)
	f.do("POST", "other/config", `{}`).want(403)
}

func TestMounts(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	f.loginForSecrets("narrow", "shop/db", true, false)
	for _, path := range []string{"secret", "secret/", "secret/data/any/path"} {
		f.do("GET", "sys/internal/ui/mounts/"+path, "").want(200).
			is("data.path", "secret/").is("data.type", "kv").is("data.options.version", "2")
	}
	f.do("GET", "sys/mounts/secret/tune", "").want(200).is("options.version", "2").is("data.options.version", "2")
	f.do("GET", "sys/mounts/secret", "").want(200).is("type", "kv").is("data.options.version", "2")
	f.do("GET", "sys/mounts/secret/other", "").want(200).is("type", "kv")
	for _, path := range []string{"sys/mounts/other/tune", "sys/mounts/missing", "sys/internal/ui/mounts/other/db"} {
		f.do("GET", path, "").want(403)
	}
	for path, at := range map[string]string{"sys/mounts": "data.", "sys/internal/ui/mounts": "data.secret."} {
		if all := f.do("GET", path, "").want(200).is(at+"secret/.type", "kv").is(at+"transit/.type", "transit"); all.get(at+"other/") != nil {
			t.Errorf("%s lists a store without a grant", path)
		}
	}

	f.login("no-grants")
	f.do("GET", "sys/internal/ui/mounts/team/keys/encrypt/k", "").want(200).is("data.path", "team/keys/").is("data.type", "transit")
	f.do("GET", "sys/mounts/team/keys/tune", "").want(200).is("data.max_lease_ttl", "0")
	f.token = "wrong"
	f.do("GET", "sys/mounts/transit", "").want(403)
}

func TestKVValuesOfTheLargestSize(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	padding := strings.Repeat("x", entity.MaxSecretBytes-len(`{"a":"","b":1}`))
	value := `{"a":"` + padding + `","b":1}`
	f.putSecret("large", value).want(500, "65536 bytes (limits.secret_bytes)", "up to 524288")
	f.SetSecretLimit(entity.MaxSecretBytes)
	f.putSecret("large", value).want(200)
	f.do("PATCH", "secret/data/large", `{"data":{"a":"`+padding+`","b":2}}`).want(200)
	f.do("PATCH", "secret/data/large", `{"data":{"b":10}}`).want(500, "524288 bytes (limits.secret_bytes)")
	f.do("PATCH", "secret/data/large", `{"data":{"`+padding+`0123456789":null}}`).want(500, "limits.secret_bytes")
	f.do("GET", "secret/data/large", "").want(200).is("data.data.a", padding).is("data.data.b", "2")

	f = newFixture(t)
	f.SetSecretLimit(entity.MaxSecretBytes)
	_, err := f.Engine.Secrets.CreateUnversionedStore(t.Context(), f.Call(), "secret")
	f.Check(err)
	f.loginForSecrets("everything", "*", true, true)
	f.do("PUT", "secret/large", value).want(204)
	f.do("PUT", "secret/large", `{"a":"x`+padding+`","b":1}`).want(500, "limits.secret_bytes")
	f.do("GET", "secret/large", "").want(200).is("data.a", padding)
}
