package server_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/enginetest"
)

func withRawQuery(query string) func(*http.Request) {
	return func(r *http.Request) { r.URL.RawQuery = query }
}

func TestEveryListCountsInItsOwnOrder(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.storeImport()
	f.storeUsage()
	f.mustRun(createInvitation, inviteMember, createPolicy)
	for range 10 { // version 10 must not sort as text
		f.mustRun(rotatePII)
	}
	f.requestApproval()
	for path, name := range listRoutes {
		whole, _ := itemsOf(t, f.do(t, "GET", path, ""), name)
		after := ""
		for i := range whole {
			a := f.do(t, "GET", path, "", withRawQuery("total=true&limit=1&after="+after))
			var page []string
			page, after = itemsOf(t, a, name)
			if !slices.Equal(page, whole[i:i+1]) || (after == "") != (i == len(whole)-1) ||
				!strings.Contains(string(a.body), fmt.Sprintf(`"total":%d,"offset":%d`, len(whole), i)) {
				t.Fatalf("%s: item %d of %d: %s", path, i, len(whole), a.body)
			}
		}
	}
}

func TestListsSortFilterAndPageBothWays(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i, name := range []string{"c-Shop", "a-shop", "E-SHOP", "B-shop", "d-shop"} {
		c := statetest.NewApplication(enginetest.TenantID, fmt.Sprintf("app__%016x", i))
		c.Application.Name, c.Application.Team, c.Application.SealedKey = name, []string{"red", "blue"}[i%2], statetest.Fill(60, 1)
		f.Apply(c)
	}
	for query, pages := range map[string][]string{
		"contains=-sHop":                 {"ca", "EB", "d"},
		"contains=-sHop&sort=name":       {"aB", "cd", "E"},
		"contains=-sHop&sort=-name":      {"Ed", "cB", "a"},
		"contains=-sHop&sort=team":       {"aB", "cE", "d"},
		"team=RED&sort=-name":            {"Ed", "c"},
		"team=blue&contains=b-":          {"B"},
		"contains=app__0000000000000002": {"E"},
		"team=re":                        {""},
	} {
		read := func(i int, after string) wire.ApplicationsResponse {
			a := f.do(t, "GET", "/api/v1/applications", "", withRawQuery(query+"&limit=2&after="+after))
			r, got := decodeResponse[wire.ApplicationsResponse](t, a, http.StatusOK), ""
			for _, app := range r.Applications {
				got += app.Name[:1]
			}
			if got != pages[i] || r.Page.Total != len(strings.Join(pages, "")) || r.Page.Offset != 2*i ||
				(r.Page.Previous == "") != (i == 0) || (r.Next == "") != (i == len(pages)-1) {
				t.Fatalf("%s: page %d is %q, %+v, next %q", query, i, got, r.Page, r.Next)
			}
			return r
		}
		var r wire.ApplicationsResponse
		for i := range pages {
			r = read(i, r.Next)
		}
		for i := len(pages) - 2; i >= 0; i-- {
			r = read(i, r.Page.Previous)
		}
	}
}

func TestTotalsCountOnlyVisibleItems(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pad(t, f.Node, 3, "")
	for _, path := range []string{"/api/v1/contexts", "/api/v1/keys"} {
		for token, want := range map[string]string{f.credential("/api/v1/users"): `"total":3`, f.token: `"total":0`} {
			a := f.do(t, "GET", path, "", withRawQuery("contains=PADDING"),
				func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) })
			if !strings.Contains(string(a.body), want) {
				t.Errorf("%s lacks %s: %s", path, want, a.body)
			}
		}
	}
}

func TestInvalidListScans(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, byName := itemsOf(t, f.do(t, "GET", "/api/v1/users", "", withRawQuery("sort=name&limit=1")), "users")
	for request, want := range map[string]string{
		"users?sort=password": "created_at, name, status", "users?total=1": "true or false", "users?team=red": "accepts only",
		"users?sort=name&after=ann": "first page", "users?sort=-name&after=" + byName: "first page",
		"sessions?contains=a": "not supported", "sessions?sort=name": "not supported",
	} {
		list, query, _ := strings.Cut(request, "?")
		a := f.do(t, "GET", "/api/v1/"+list, "", withRawQuery(query))
		if a.StatusCode != http.StatusBadRequest || !strings.Contains(string(a.body), want) {
			t.Errorf("%s: got %s: %s, want 400 containing %q", request, a.Status, a.body, want)
		}
	}
}
