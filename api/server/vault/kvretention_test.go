package vault_test

import (
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
)

func TestKVMaxVersions(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	f.do("POST", "secret/metadata/db", `{"max_versions":2,"delete_version_after":"0h0m0s"}`).want(204)
	for range 3 {
		f.putSecret("db", `{}`).want(200)
	}
	f.do("GET", "secret/data/db?version=1", "").want(404, `{"errors":[]}`)
	f.do("POST", "secret/config", `{"max_versions":3}`).want(204)
	f.putSecret("db", `{}`).want(200)
	f.do("GET", "secret/metadata/db", "").want(200).is("data.max_versions", "2").is("data.oldest_version", "2")
	f.do("PATCH", "secret/metadata/db", `{"max_versions":null}`).want(204)
	f.do("POST", "secret/config", `{"max_versions":0}`).want(204)
	f.putSecret("db", `{}`).want(200)
	f.do("GET", "secret/metadata/db", "").want(200).is("data.max_versions", "0").is("data.oldest_version", "2")
}

func TestKVDeleteVersionAfter(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	f.do("POST", "secret/config", `{"delete_version_after":"10s"}`).want(204)
	f.do("POST", "secret/metadata/db", `{"delete_version_after":3600}`).want(204)
	f.do("GET", "secret/metadata/db", "").want(200).is("data.delete_version_after", "1h0m0s")
	expiry := f.putSecret("db", `{}`).want(200).text("data.deletion_time")
	f.do("GET", "secret/data/db", "").want(200).is("data.metadata.deletion_time", expiry)
	for range 2 {
		f.Clock.Advance(10 * time.Second)
		f.do("GET", "secret/data/db", "").want(404).is("data.metadata.destroyed", "false")
		f.do("PATCH", "secret/data/db", `{"data":{}}`).want(404).is("data.version", "1")
		f.do("POST", "secret/undelete/db", `{"versions":[1]}`).want(204)
		f.do("GET", "secret/data/db", "").want(200)
	}
}

func TestKVConfigNeedsTheWholeStore(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	f.do("POST", "secret/config", `{"cas_required":true}`).want(204)
	f.putSecret("db", `{}`).want(400, `["check-and-set parameter required for this call"]`)
	for name, path := range map[string]string{"reader": "*", "narrow": "shop/*"} {
		f.loginForSecrets(name, path, true, name == "narrow")
		f.do("POST", "secret/config", `{"cas_required":true,"max_versions":0}`).want(204)
		f.do("POST", "secret/config", `{"cas_required":false}`).want(403)
		f.do("POST", "secret/config", `{"max_versions":1}`).want(403)
	}
}

func TestKVSubkeys(t *testing.T) {
	t.Parallel()
	f := newKVFixture(t)
	f.putSecret("db", `{"a":{"b":":{\"x","c":{}},"l":[{"x":1}]}`).want(200)
	f.putSecret("db", `{}`).want(200)
	f.do("GET", "secret/subkeys/db?version=1", "").want(200, `"subkeys":{"a":{"b":null,"c":null},"l":null},`)
	f.do("GET", "secret/subkeys/db?version=1&depth=1", "").want(200, `"subkeys":{"a":null,"l":null},`)
	f.do("GET", "secret/subkeys/db?version=-1", "").want(200, `"subkeys":{},`)
	f.do("DELETE", "secret/data/db", "").want(204)
	f.do("GET", "secret/subkeys/db", "").want(404, `"subkeys":null`)
	f.loginForSecrets("writer", "db", false, true)
	f.do("GET", "secret/subkeys/db?version=1", "").want(403)
}

func TestOverwrittenKV1ValueIsRecoverable(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.Engine.Secrets.CreateUnversionedStore(t.Context(), f.Call(), "secret")
	f.Check(err)
	f.AddUser(entity.User{ID: "ann", Name: "ann", Roles: []entity.Role{entity.Owner}})
	f.loginForSecrets("everything", "*", true, true)
	f.do("POST", "secret/db", `{"n":1}`).want(204)
	f.do("POST", "secret/db", `{"n":2}`).want(204)
	f.do("GET", "secret/db?recovered_version=1", "").want(404)
	f.Check(f.Engine.Secrets.CancelSecretDestruction(t.Context(), enginetest.UserCall("ann"), secrets.Ref{Store: "secret", Path: "db"}, nil))
	f.do("GET", "secret/db?recovered_version=1", "").want(200).is("data.n", "1")
	f.do("GET", "secret/db", "").want(200).is("data.n", "2")
}
