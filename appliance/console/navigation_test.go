package console

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// visitWith returns a request by a user with the given permissions to a console that calls api.
func visitWith(t *testing.T, api http.HandlerFunc, path string, actions ...rbac.Action) *request {
	t.Helper()
	c, err := New(api, Site{}, t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, http.NoBody)
	r.AddCookie(&http.Cookie{Name: sessionCookie, Value: "token"})
	v := c.newRequest(httptest.NewRecorder(), r)
	v.user = &wire.WhoAmIResponse{User: wire.User{Name: "ann"}, TenantID: "tenant"}
	for _, a := range actions {
		v.user.Actions = append(v.user.Actions, string(a))
	}
	return v
}

func TestSidebarReachesEveryTab(t *testing.T) {
	v := visitWith(t, nil, "/", rbac.All()...)
	v.user.Features = []string{wire.FeatureKeyStores, wire.FeatureKMIP, wire.FeatureSecrets}
	menu, _ := v.navigation(&page{})
	entries, reached := 0, map[string]bool{}
	for _, group := range menu {
		for _, entry := range group.Links {
			entries++
			v.r.URL.Path = entry.URL
			_, tabs := v.navigation(&page{})
			for _, tab := range append(tabs, entry) {
				reached[tab.URL] = true
			}
		}
	}
	if entries > 14 {
		t.Errorf("the sidebar has %d entries", entries)
	}
	for _, w := range views() {
		if w.group != "" && !reached[w.url()] {
			t.Errorf("%s is unreachable", w.url())
		}
	}
}

func TestNavigation(t *testing.T) {
	for _, tt := range []struct{ path, feature, parent, want string }{
		{"applications", "", "", "*Applications Roles | *Applications Trusted issuers"},
		{"issuers", wire.FeatureKMIP, "", "Secrets *Applications Roles | Applications KMIP clients *Trusted issuers"},
		{"kmip-clients", "", "", "*Applications Roles | Applications *KMIP clients Trusted issuers"},
		{"applications/app_1", wire.FeatureSecrets, "", "Secrets *Applications Roles |"},
		{"other", "", "/console/roles?x", "Applications *Roles |"},
		{"search", "", "", "Applications Roles |"},
	} {
		v := visitWith(t, nil, "/console/"+tt.path,
			rbac.ListApplications, rbac.ListKMIPClients, rbac.ListIssuers, rbac.ListRoles, rbac.ListSecretStores)
		v.user.Features = []string{tt.feature}
		menu, tabs := v.navigation(&page{Parent: &link{URL: tt.parent}})
		var got []string
		for _, group := range append(menu, menuGroup{Links: slices.Insert(tabs, 0, menuLink{Text: "|"})}) {
			for _, l := range group.Links {
				got = append(got, map[bool]string{true: "*"}[l.Current]+l.Text)
			}
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%+v: got %q, want %q", tt, got, tt.want)
		}
	}
}

// Bookmarks and runbooks contain console URLs, so each released one must keep a route.
func TestReleasedURLs(t *testing.T) {
	list, err := os.ReadFile("testdata/released-urls.txt")
	if err != nil {
		t.Fatal(err)
	}
	mux := visitWith(t, nil, "/").console.mux
	for line := range strings.SplitSeq(strings.TrimSpace(string(list)), "\n") {
		method, path, _ := strings.Cut(line, " ")
		_, pattern := mux.Handler(httptest.NewRequestWithContext(t.Context(), method, path, http.NoBody))
		name, isOperation := strings.CutPrefix(strings.TrimSuffix(path, "/"), operationPath)
		if pattern == "/" || pattern == "" || isOperation && operationsByName[name] == nil {
			t.Errorf("%s has no route", line)
		}
	}
}
