package vault_test

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/secrets"
)

func (f *fixture) loginWithSecrets(name string, grants ...entity.SecretGrant) {
	f.tb.Helper()
	app, err := f.Engine.Applications.CreateApplication(f.tb.Context(), f.Call(), applications.ApplicationSpec{Name: name, SecretGrants: grants})
	f.Check(err)
	f.token, _, err = f.issuer.IssueAccess(f.tb.Context(), app)
	f.Check(err)
}

// addStores creates the version 1 stores "old" and "team/old" and the version 2 store "team/data", and logs in with
// full access to them.
func (f *fixture) addStores() *fixture {
	f.tb.Helper()
	var grants []entity.SecretGrant
	for _, name := range []string{"old", "team/old", "team/data"} {
		create := f.Engine.Secrets.CreateSecretStore
		if strings.HasSuffix(name, "old") {
			create = f.Engine.Secrets.CreateUnversionedStore
		}
		_, err := create(f.tb.Context(), f.Call(), name)
		f.Check(err)
		grants = append(grants, entity.SecretGrant{Store: name, Path: "*", Read: true, Write: true})
	}
	f.loginWithSecrets("everything", grants...)
	return f
}

func TestKVVersion1(t *testing.T) {
	t.Parallel()
	f := newFixture(t).addStores()
	value := `{"batch_input":[1],"n":12345678901234567890123`
	for i := range 200 { // more members than a request may have, and large enough to be preauthorized
		value += fmt.Sprintf(`,"%0100d":1.10`, i)
	}
	value += "}"
	for _, path := range []string{"old/a", "old/data/a", "old/metadata/a", "old/config", "old/destroy/a", "team/old/a"} {
		f.do("PUT", path, `{"first":1}`).want(204)
		f.do("POST", path, " "+value+"\n").want(204)
		f.do("GET", path+"?version=1", "").want(200, `"lease_duration":2764800,"data":`+value)
		f.do("PATCH", path, `{"data":{}}`).want(405)
	}
	f.do("LIST", "old", "").want(200).is("data.keys", "[a config data/ destroy/ metadata/]")
	for _, path := range []string{"old/metadata/a", "old/missing", "old/data/", "old"} {
		f.do("DELETE", path, "").want(204)
		f.do("GET", path, "").want(404, `{"errors":[]}`)
	}
	f.do("LIST", "old/metadata", "").want(404)
	for _, body := range []string{"", "{ }", "null", "[1]", `{"a":1,"a":2}`, `{"a":1}{}`} {
		f.do("POST", "old/a", body).want(400)
	}
	for body, lease := range map[string]string{
		`{"ttl":"1h","lease":5}`: "3600", `{"ttl":30}`: "30", `{"lease":"2d"}`: "172800", `{"ttl":null}`: "0",
		`{"ttl":"soon"}`: "2764800", `{"TTL":1}`: "2764800", `{"ttl":"\u0031m"}`: "60",
	} {
		f.do("POST", "old/metadata/a", body).want(204)
		f.do("GET", "old/metadata/a", "").want(200, `"lease_duration":`+lease+`,"data":`+body)
	}
}

func TestKVVersion1DestroysOnlyWithoutDualControl(t *testing.T) {
	t.Parallel()
	for _, dualControl := range []bool{false, true} {
		f := newFixture(t).addStores()
		if dualControl {
			f.Apply(command.ChangeSettings{Tenant: enginetest.TenantID, Settings: entity.Settings{
				Revision: 1, Approvals: []entity.ApprovalRule{{Act: entity.ActionDestroyKey, Approvers: 1}},
			}})
			f.do("POST", "sys/capabilities-self", `{"path":"team/data/destroy/a"}`).want(200).is("capabilities", "[deny]")
		}
		f.do("POST", "old/a", `{"n":1}`).want(204)
		f.do("POST", "old/a", `{"n":2}`).want(204)
		f.do("DELETE", "old/a", "").want(204)
		f.do("GET", "old/a", "").want(404)
		f.do("GET", "old/a?recovered_version=1", "").want(404)
		f.do("GET", "old/a?recovered_version=2", "").want(404)
		f.do("LIST", "old", "").want(404)
		for n := range uint32(2) {
			if v := f.State.View().Tenant(enginetest.TenantID).SecretVersion("old", "a", n+1); v == nil || (v.DestroyAt == 0) != dualControl {
				t.Errorf("dual control %t: version %d is missing or has the wrong deadline", dualControl, n+1)
			}
		}
		f.do("POST", "old/a", `{"n":3}`).want(204)
		f.do("GET", "old/a", "").want(200).is("data.n", "3")
		if dualControl {
			f.AddUser(entity.User{ID: "ann", Name: "ann", Roles: []entity.Role{entity.Owner}})
			f.Check(f.Engine.Secrets.CancelSecretDestruction(t.Context(), enginetest.UserCall("ann"), secrets.Ref{Store: "old", Path: "a"}, []uint32{1}))
			f.do("GET", "old/a?recovered_version=1", "").want(200).is("data.n", "1")
		}
	}
}

func TestNestedMounts(t *testing.T) {
	t.Parallel()
	f := newFixture(t).addStores()
	f.do("POST", "team/data/data/a", `{"data":{"n":1}}`).want(200)
	f.do("PATCH", "team/data/data/a", `{"data":{"m":2}}`).want(200)
	f.do("GET", "team/data/data/a", "").want(200, `{"n":1,"m":2}`)
	f.do("LIST", "team/data/metadata", "").want(200).is("data.keys", "[a]")
	f.do("GET", "team/data/a", "").want(404)
	f.do("GET", "sys/mounts/team/data/tune", "").want(200).is("options.version", "2")
	one := f.do("GET", "sys/internal/ui/mounts/team/old/a", "").want(200).is("data.path", "team/old/").is("data.options.version", "1")
	for _, field := range []string{"accessor", "uuid"} {
		id := one.text("data." + field)
		if f.do("GET", "sys/mounts", "").is("team/old/."+field, id).text("old/."+field) == id {
			t.Errorf("two mounts have the %s %s", field, id)
		}
	}
}

func TestStoresAreInvisibleWithoutAGrant(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.Engine.Secrets.CreateSecretStore(t.Context(), f.Call(), "team")
	f.Check(err)
	f.loginWithSecrets("former", entity.SecretGrant{Store: "team", Path: "old/*", Read: true, Write: true})
	f.Apply(command.DeleteSecretStore{Tenant: enginetest.TenantID, Name: "team", At: enginetest.Start})
	token := f.token
	probe := func() (responses string) {
		f.token = token
		for _, path := range []string{"old/a", "old/data/a", "team/old/a", "team/data/data/a", "team/data/config"} {
			for _, method := range []string{"GET", "LIST", "POST", "PATCH", "DELETE"} {
				responses += f.do(method, path, `{"data":{}}`).want(403).Body.String()
			}
			responses += f.do("GET", "sys/internal/ui/mounts/"+path, "").want(403).Body.String()
		}
		return responses
	}
	before := probe()
	f.addStores()
	if after := probe(); after != before {
		t.Errorf("the responses reveal the stores:\n%s\n%s", before, after)
	}
}

func TestOwnCapabilities(t *testing.T) {
	t.Parallel()
	f := newFixture(t).addStores()
	expect := func(capabilities map[string]string) {
		for path, want := range capabilities {
			f.do("POST", "sys/capabilities-self", `{"path":"`+path+`"}`).want(200).is("data."+path, "["+want+"]").is("capabilities", "["+want+"]")
		}
	}
	f.loginWithSecrets("narrow", entity.SecretGrant{Store: "old", Path: "a/b", Read: true},
		entity.SecretGrant{Store: "team/data", Path: "a/*", Write: true})
	expect(map[string]string{
		"/old/a/b": "read", "old/a": "list", "old/z": "deny", "team/old/a": "deny", "data": "deny",
		"team/data/data/a/b": "create delete patch update", "team/data/destroy/a/b": "update", "team/data/data/z": "deny",
		"auth/token/revoke-self": "update", "auth/token/renew-self": "update", "sys/policy/a": "deny",
		"team/data/config": "read", "sys/mounts": "read", "sys/mounts/team/data": "read", "sys/mounts/team/old": "deny",
	})
	f.loginWithPrefix("user", entity.PrefixGrant{Prefix: "app", Encrypt: true})
	expect(map[string]string{"transit/encrypt/app": "update", "transit/decrypt/app": "deny", "transit/keys/app": "read", "transit/keys": "list"})
	f.loginWithPrefix("manager", entity.PrefixGrant{Prefix: "app", Manage: true, MaxKeys: 1})
	expect(map[string]string{"transit/encrypt/app": "deny", "team/keys/keys/app": "create delete read update"})
	f.do("POST", "sys/capabilities-self", `{"paths":["a","transit/keys"]}`).want(200).is("a", "[deny]").is("transit/keys", "[list]")
	for _, body := range []string{`{}`, `{"paths":[""]}`, `{"paths":[{}]}`, `{"paths":"` + strings.Repeat("a,", 256) + `a"}`} {
		f.do("POST", "sys/capabilities-self", body).want(400, "paths")
	}
}
