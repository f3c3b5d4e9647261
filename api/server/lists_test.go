package server_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// listRoutes maps the path of each list route to the response field that holds its items.
var listRoutes = map[string]string{
	"/api/v1/contexts": "contexts", "/api/v1/keys": "keys", "/api/v1/applications": "applications", "/api/v1/users": "users",
	"/api/v1/key-imports": "imports", "/api/v1/sessions": "sessions", "/api/v1/invitations": "invitations", "/api/v1/policies": "policies",
	"/api/v1/approvals": "approvals", "/api/v1/tenants": "tenants", "/api/v1/cluster/invitations": "invitations",
	"/api/v1/cluster/joins": "joins", "/api/v1/contexts/user-pii/versions": "versions", "/api/v1/keys/invoices/versions": "versions",
	"/api/v1/key-usage": "versions",
}

// itemsOf returns the items of a list response and the cursor for the next page.
func itemsOf(t *testing.T, a response, name string) (items []string, next string) {
	t.Helper()
	var body map[string]json.RawMessage
	var list []json.RawMessage
	if err := json.Unmarshal(a.body, &body); err != nil || a.StatusCode != http.StatusOK {
		t.Fatalf("got %s: %s: %v, want 200 with a JSON body", a.Status, a.body, err)
	}
	if err := json.Unmarshal(body[name], &list); err != nil {
		t.Fatal(err)
	}
	for _, item := range list {
		items = append(items, string(item))
	}
	if body["next"] != nil {
		if err := json.Unmarshal(body["next"], &next); err != nil || next == "" {
			t.Fatalf("next is %s: %v", body["next"], err)
		}
	}
	return items, next
}

// TestListPages checks that the pages of each list add up to the unpaginated response.
func TestListPages(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.storeImport()
	f.storeUsage()
	f.mustRun(createInvitation, inviteMember, createPolicy, rotatePII)
	f.requestApproval()
	for path, name := range listRoutes {
		whole, next := itemsOf(t, f.do(t, "GET", path, ""), name)
		if len(whole) == 0 || next != "" {
			t.Fatalf("%s: %d items, next %q", path, len(whole), next)
		}
		var got []string
		for after, pages := "", 0; pages == 0 || after != ""; pages++ {
			page, next := itemsOf(t, f.do(t, "GET", path, "", func(r *http.Request) {
				r.URL.RawQuery = url.Values{"limit": {"1"}, "after": {after}}.Encode()
			}), name)
			if len(page) != 1 || pages > len(whole) {
				t.Fatalf("%s: page %d has %d items", path, pages, len(page))
			}
			got, after = append(got, page...), next
		}
		if strings.Join(got, "\n") != strings.Join(whole, "\n") {
			t.Errorf("%s: the pages are\n%s\nand the whole is\n%s", path, got, whole)
		}
	}
}

// TestListQueries checks that invalid queries are rejected before any data is read, with an error that states what is
// allowed.
func TestListQueries(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for path := range listRoutes {
		for _, query := range []string{"limit=0", "limit=1001", "limit=-1", "limit=", "limit=1&limit=2", "offset=3", "Limit=3", "%zz"} {
			before := f.performed()
			a := f.do(t, "GET", path, "", func(r *http.Request) { r.URL.RawQuery = query })
			p := a.problem(t)
			says := p.Detail
			if len(p.Errors) > 0 {
				says = p.Errors[0].Field + " " + p.Errors[0].Detail
			}
			if a.StatusCode != http.StatusBadRequest || f.performed() != before || !strings.Contains(says, "limit") {
				t.Errorf("%s?%s: got %s: %s, want 400 naming limit and no operation performed",
					path, query, a.Status, a.body)
			}
		}
	}
}

// TestLongList checks that a long list is streamed completely, with its audit receipt.
func TestLongList(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	f := newFixture(t)
	const more = 2000 // several chunks
	want := decodeResponse[wire.UsersResponse](t, f.do(t, "GET", "/api/v1/users", ""), http.StatusOK)
	for i := range more {
		id := fmt.Sprintf("user_9%04d", i)
		f.Apply(command.CreateUser{User: entity.User{
			ID: id, Tenant: enginetest.TenantID, Name: id, Roles: []entity.Role{entity.Viewer},
			Status:    entity.Enabled,
			CreatedAt: enginetest.Start,
		}})
		want.Users = append(want.Users, wire.User{
			ID: id, Name: id, Roles: []string{"viewer"}, Status: "active", CreatedAt: "2026-01-01T00:00:00Z",
		})
	}
	a := f.do(t, "GET", "/api/v1/users", "")
	if text := toJSON(t, want); string(a.body) != text {
		t.Fatalf("%s: %d bytes, want %d", a.Status, len(a.body), len(text))
	}
	if a.ContentLength >= 0 || a.Header.Get("Audit-Receipt") == "" || a.Header.Get("Content-Type") != "application/json" {
		t.Errorf("got %d, %v, want JSON of unknown length with an audit receipt", a.ContentLength, a.Header)
	}
}
