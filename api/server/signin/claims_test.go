package signin_test

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"cryptoserve/api/server/signin"
	"cryptoserve/api/server/signin/signintest"
	"cryptoserve/engine/fault"
	"cryptoserve/tools/dev/testenv"
)

// TestGroupsWhereProvidersPutThem covers groups given as a list, under a nested path, as object keys, or outside the
// token, which differs from having no groups.
func TestGroupsWhereProvidersPutThem(t *testing.T) {
	testenv.Slow(t)
	type object = map[string]any
	p, _ := newOIDCProvider(t)
	for name, c := range map[string]struct {
		claim  string
		claims object
		want   []string
		cause  fault.Cause
	}{
		"Keycloak":                       {"realm_access.roles", object{"realm_access": object{"roles": []string{"staff"}}}, []string{"developer", "viewer"}, ""},
		"Keycloak, of a client":          {"resource_access.my.app.roles", object{"resource_access": object{"my.app": object{"roles": []string{"staff"}}}}, []string{"developer", "viewer"}, ""},
		"Zitadel":                        {"urn:zitadel:iam:org:project:roles", object{"urn:zitadel:iam:org:project:roles": object{"staff": object{"1": "corp.example"}}}, []string{"developer", "viewer"}, ""},
		"a name with dots":               {"https://corp.example/groups", object{"https://corp.example/groups": "staff"}, []string{"developer", "viewer"}, ""},
		"a member that is not given":     {"roles", object{"roles": object{"staff": false}}, nil, ""},
		"a path that leads nowhere":      {"realm_access.roles", object{"realm_access": []string{"roles"}}, nil, ""},
		"elsewhere":                      {"groups", object{"_claim_names": object{"groups": "src1"}, "_claim_sources": object{"src1": object{"endpoint": "https://graph.example"}}}, nil, signin.CauseGroups},
		"elsewhere, of a browser":        {"groups", object{"hasgroups": true}, nil, signin.CauseGroups},
		"elsewhere, in words":            {"groups", object{"hasgroups": "true"}, nil, signin.CauseGroups},
		"roles here, groups elsewhere":   {"roles", object{"roles": []string{"staff"}, "hasgroups": true}, []string{"developer", "viewer"}, ""},
		"no groups, something elsewhere": {"groups", object{"_claim_names": object{"address": "src1"}, "_claim_sources": object{"src1": object{"endpoint": "https://graph.example"}}}, nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			config := configFor("corp", p)
			config.GroupsClaim = c.claim
			n := newNode(t, config)
			p.AllowRedirect(n.callback("corp"))
			p.Edit(func(i *signintest.IDToken) {
				delete(i.Claims, "groups")
				maps.Copy(i.Claims, c.claims)
			})
			who, _, err := n.finish(t, "corp", n.attempt(t, "corp", "ann"))
			if fault.CauseOf(err) != c.cause || c.cause == "" && err != nil {
				t.Fatalf("%v, want the cause %q", err, c.cause)
			}
			if !slices.Equal(who.Roles, c.want) {
				t.Errorf("roles %v, want %v", who.Roles, c.want)
			}
		})
	}
}

// TestUserInfo covers providers such as Okta and Zitadel that return groups and email addresses only from the UserInfo
// endpoint.
func TestUserInfo(t *testing.T) {
	p, config := newOIDCProvider(t)
	config.AllowedDomains = []string{"corp.example"}
	n := newNode(t, config)
	p.AllowRedirect(n.callback("corp"))
	for name, c := range map[string]struct {
		token, info map[string]any
		fails       bool
		want        error
		cause       fault.Cause
	}{
		"everything there": {nil, map[string]any{"groups": []string{"staff"}, "email": "ann@corp.example", "email_verified": true}, false, nil, ""},
		"an address of another, verified here": {
			map[string]any{"email": "ann@evil.example"}, map[string]any{"groups": []string{"staff"}, "email": "ann@corp.example", "email_verified": true}, false, nil, "",
		},
		"an address that nobody vouches for": {nil, map[string]any{"groups": []string{"staff"}, "email": "ann@corp.example"}, false, fault.Unauthenticated, signin.CauseEmail},
		"the token's address, vouched for there": {
			map[string]any{"email": "ann@corp.example"}, map[string]any{"groups": []string{"staff"}, "email_verified": true}, false, fault.Unauthenticated, signin.CauseEmail,
		},
		"about another person": {nil, map[string]any{"sub": "bob", "groups": []string{"staff"}, "email": "ann@corp.example", "email_verified": true}, false, fault.Unauthenticated, signin.CauseUserInfo},
		"no answer":            {nil, nil, true, fault.Unavailable, signin.CauseUserInfo},
		"not needed": {
			map[string]any{"email": "ann@corp.example", "email_verified": true, "groups": []string{"staff"}}, nil, true, nil, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			p.AddUser(signintest.User{Subject: "ann", Password: password, Info: c.info, InfoFails: c.fails, Claims: c.token})
			who, _, err := n.finish(t, "corp", n.attempt(t, "corp", "ann"))
			if !errors.Is(err, c.want) || fault.CauseOf(err) != c.cause {
				t.Fatalf("%v, want %v because of %q", err, c.want, c.cause)
			}
			if err == nil && (who.Email != "ann@corp.example" || !slices.Equal(who.Roles, []string{"developer", "viewer"})) {
				t.Errorf("got %+v, want ann@corp.example with roles developer and viewer", who)
			}
		})
	}
}
