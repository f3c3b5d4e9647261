package vault_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/usecase"
)

const createToken = "auth/token/create"

type childToken struct{ token, accessor string }

func (c childToken) byToken() string    { return fmt.Sprintf(`{"token":%q}`, c.token) }
func (c childToken) byAccessor() string { return fmt.Sprintf(`{"accessor":%q}`, c.accessor) }

func usingToken(token string) func(*http.Request) { return withHeader("X-Vault-Token", token) }

func (f *fixture) child(parent, options string) childToken {
	f.tb.Helper()
	r := f.do("POST", createToken, options, usingToken(parent)).want(200, `"mfa_requirement":null`).is("auth.orphan", "false")
	return childToken{r.text("auth.client_token"), r.text("auth.accessor")}
}

func TestChildTokenOptions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app := f.login("shop")
	f.do("POST", createToken, "").want(400, "a JWT cannot have child tokens")
	f.token, _ = f.issueOpaque(app, authn.OpaqueTokenSpec{})
	c := f.child(f.token, `{"display_name":"ci job!","ttl":"20m","explicit_max_ttl":1800,"renewable":false,"num_uses":0,
		"meta":{"a":"b","A":1},"policies":["Default"],"period":"0s","type":"service","no_parent":false}`)
	f.do("POST", "auth/token/lookup", c.byToken()).want(200, `"meta":{"A":"1","a":"b"}`).is("data.display_name", "token-ci-job").
		is("data.ttl", "1200").is("data.creation_ttl", "1200").is("data.explicit_max_ttl", "1800").
		is("data.renewable", "false").is("data.path", createToken).is("data.id", c.token)
	f.do("POST", "auth/token/renew", c.byToken()).want(400, "not renewable")
	f.do("POST", createToken, `{"ttl":"1h"}`, usingToken(c.token)).want(200, "capped", `"metadata":null`).is("auth.lease_duration", "1200")
	for _, option := range []string{
		`"num_uses":1`, `"policies":["default","read"]`, `"policies":"root"`, `"policies":[1]`, `"no_default_policy":true`,
		`"no_parent":true`, `"period":"1h"`, `"id":"x"`, `"type":"batch"`, `"bound_cidrs":["192.0.2.0/24"]`, `"ttl":"1ns"`,
		`"explicit_max_ttl":"1ns"`, `"meta":{"a":{}}`, `"meta":{"a":"` + strings.Repeat("x", 1024) + `"}`,
		`"display_name":"` + strings.Repeat("x", 128) + `"`,
	} {
		f.do("POST", createToken, "{"+option+"}").want(400, strings.Split(option, `"`)[1])
	}
	for range entity.ChildTokenDepthMax {
		f.token = f.child(f.token, "").token
	}
	f.do("POST", createToken, "").want(400, "nested")
}

func TestChildTokenExpiresWithItsAncestors(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app := f.login("shop")
	root, _ := f.issueOpaque(app, authn.OpaqueTokenSpec{TTLSeconds: 100})
	f.token = f.child(f.child(root, "").token, `{"ttl":1000}`).token
	f.Clock.Advance(90 * time.Second)
	f.do("PUT", renewSelf, "").want(200).is("auth.lease_duration", "10")
	f.do("PUT", renewSelf, "", usingToken(root)).want(200)
	f.Clock.Advance(90 * time.Second)
	f.do("GET", lookUpSelf, "").want(200, "last_renewal_time").is("data.ttl", "10")
	f.Clock.Advance(10 * time.Second)
	f.do("GET", lookUpSelf, "").want(403)

	f.Clock.Advance(2 * time.Hour)
	f.Check(f.Engine.Authn.PurgeOpaqueTokens(t.Context()))
	for left := range f.State.View().Tenant(enginetest.TenantID).OpaqueTokensIn(app.ID, usecase.Range{}) {
		t.Errorf("%s was not purged", left.ID)
	}
}

func TestChildTokenIsEvictedWithItsParent(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Check(f.Engine.Settings.InitializeSettings(t.Context(), f.Call(), map[string]any{"quotas.login_tokens_per_application": 1}))
	app := f.login("shop")
	secretID, _ := f.issueOpaque(app, authn.OpaqueTokenSpec{SecretID: true})
	login := func() string {
		return f.do("PUT", "auth/approle/login", appRoleBody(app.ID, secretID)).want(200).text("auth.client_token")
	}
	f.token = f.child(f.child(login(), "").token, "").token
	f.do("GET", lookUpSelf, "").want(200)
	login()
	f.do("GET", lookUpSelf, "").want(403)
}

func TestTokenManagesOnlyItsDescendants(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	foreign, _ := f.issueOpaque(f.login("other"), authn.OpaqueTokenSpec{})
	root, record := f.issueOpaque(f.login("shop"), authn.OpaqueTokenSpec{})
	jwt, self, sibling := f.token, f.child(root, ""), f.child(root, "")
	child := f.child(self.token, "")
	grandchild := f.child(child.token, "")
	f.token = self.token
	for _, operation := range []string{"lookup", "renew", "revoke"} {
		path := "auth/token/" + operation
		for _, other := range []childToken{sibling, {root, record.ID}} {
			f.do("POST", path, other.byToken()).want(403, "descendants")
			f.do("POST", path+"-accessor", other.byAccessor()).want(403, "descendants")
		}
		f.do("POST", path, childToken{token: foreign}.byToken()).want(403, "descendants")
		f.do("POST", path, childToken{token: jwt}.byToken()).want(400, "descendants")
		f.do("POST", path+"-accessor", "").want(400, "accessor is required")
	}
	for _, c := range []childToken{self, grandchild} {
		f.do("POST", "auth/token/lookup-accessor", c.byAccessor()).want(200).is("data.id", "").is("data.accessor", c.accessor)
		f.do("POST", "auth/token/renew", c.byToken()).want(200).is("auth.client_token", c.token).is("auth.accessor", c.accessor)
	}
	f.do("POST", "auth/token/revoke", "").want(400, "token is required")
	f.do("POST", "auth/token/revoke-accessor", child.byAccessor()).want(204)
	for _, c := range []childToken{child, grandchild, {"x", "x"}} {
		f.do("GET", lookUpSelf, "", usingToken(c.token)).want(403)
		f.do("POST", "auth/token/lookup", c.byToken()).want(403, "bad token")
		f.do("POST", "auth/token/lookup-accessor", c.byAccessor()).want(400, "invalid accessor")
		f.do("POST", "auth/token/renew", c.byToken()).want(400, "token not found")
		f.do("POST", "auth/token/revoke", c.byToken()).want(204)
		f.do("POST", "auth/token/revoke-accessor", c.byAccessor()).want(200, "nothing was revoked")
	}
	f.do("GET", "auth/token/lookup", "").want(200).is("data.accessor", self.accessor)
}
