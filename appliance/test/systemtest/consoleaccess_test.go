//go:build !race

package systemtest

import (
	"html"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// accessDesk is an owner and operator who manages applications, users and tenants in the console.
type accessDesk struct {
	*browser

	api *caller
}

func TestConsoleAccess(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	a := accessDesk{browser: browse(t, d, d.file("owner.token")), api: d.as("owner.token")}

	a.editApplication()
	a.rotateTokens()
	a.rotateCertificate()
	a.offboard()
	a.deleteCreator()
	a.requestTenantDeletion()
}

// expect requires the texts in a page. It forbids those that start with "!".
func (a accessDesk) expect(page string, texts ...string) {
	a.t.Helper()
	page = html.UnescapeString(page)
	for _, text := range texts {
		text, forbidden := strings.CutPrefix(text, "!")
		if strings.Contains(page, text) == forbidden {
			a.t.Errorf("the page has %q: got %t, want %t: %s", text, forbidden, !forbidden, page)
		}
	}
}

func (a accessDesk) page(path string) string {
	a.t.Helper()
	_, text := a.open("/console/"+path, nil)
	return text
}

func (a accessDesk) do(path string, changes ...string) string {
	a.t.Helper()
	text, _ := a.submit("/console/do/"+path, changes...)
	return text
}

func (a accessDesk) application(id string) wire.Application {
	a.t.Helper()
	return requestOK[wire.Application](a.api, http.MethodGet, "/api/v1/applications/"+id, nil)
}

func (a accessDesk) editApplication() {
	id := postCreated[wire.IssuedApplication](a.api, "/api/v1/applications", wire.CreateApplicationRequest{
		Name: "shop", Team: "web", Description: "first", Grants: []wire.Grant{{Context: "general", Encrypt: true, Decrypt: true}},
	}).Application.ID
	a.expect(a.page("applications/"+id), "/do/edit-application/", "/do/grant-budget/", "!/do/add-binding/")

	a.do("edit-application/"+id, "description", "second")
	a.expect(a.page("applications/"+id), "The application shop was saved.")

	budget := "grant-budget/" + url.PathEscape(id+"/general")
	a.expect(a.do(budget, "records", "10", "bytes", "0", "seconds", "0"), "Window (seconds) must be")
	a.do(budget, "records", "10", "bytes", "0", "seconds", "60")
	a.do(budget, "records", "20")
	a.expect(a.page("applications/"+id), "is now: 20 records per 60 seconds")

	if saved := a.application(id); saved.Team != "web" || saved.Description != "second" || !saved.Grants[0].Decrypt {
		a.t.Errorf("got %+v, want only the description and the budget changed", saved)
	}
}

func (a accessDesk) rotateTokens() {
	created := a.do("create-application/", "name", "till")
	id := regexp.MustCompile(`app_till_[0-9a-f]{16}`).FindString(created)
	rotate := "rotate-tokens/" + id

	a.expect(a.do(rotate), "confirmation text does not match")
	a.expect(a.do(rotate, "confirm", "till", "keep_client_keys", "yes"), "keeps 1 client key", "Refresh token")
	a.expect(a.do(rotate, "confirm", "till"), "Previous tokens and client keys were revoked")

	if keys := a.application(id).ClientKeys; len(keys) != 0 {
		a.t.Errorf("got %d client keys, want none", len(keys))
	}
}

// rotateCertificate gives a KMIP client the certificate of a deleted one.
func (a accessDesk) rotateCertificate() {
	enroll := func(name string) (id, certificate string) {
		text := a.do("enroll-kmip-client/", "name", name, "key_type", "p256")
		id = regexp.MustCompile(`app_` + name + `_[0-9a-f]{16}`).FindString(a.page("kmip-clients"))
		return id, string(downloadedFiles(text)[name+".pem"])
	}
	id, _ := enroll("nas")
	spare, certificate := enroll("spare")
	digest := a.application(spare).CertificateKey
	a.do("delete-application/"+spare, "confirm", "spare")

	a.expect(a.page("applications/"+id), "!/do/add-client-key/", "!/do/create-credential-file/", "!/do/add-binding/")
	a.expect(a.do("rotate-tokens/"+id, "confirm", "nas"), "“New public key” or “New client certificate”")
	a.expect(a.do("rotate-tokens/"+id, "confirm", "nas", "client_certificate", certificate), "nas has a new key")

	if got := a.application(id).CertificateKey; got != digest {
		a.t.Errorf("got the certificate key %s, want %s", got, digest)
	}
}

// join invites a user, and returns their ID and session token.
func (a accessDesk) join(name, role string) (id, token string) {
	invitation := postCreated[wire.InvitationResponse](a.api, "/api/v1/invitations", wire.CreateInvitationRequest{Roles: []string{role}})
	token = acceptInvitation(a.t, a.d, invitation.Code, name)
	return requestOK[wire.WhoAmIResponse](a.d.with(token), http.MethodGet, "/api/v1/session", nil).User.ID, token
}

func (a accessDesk) offboard() {
	leaver, token := a.join("lea", "admin")
	app := postCreated[wire.IssuedApplication](a.d.with(token), "/api/v1/applications", wire.CreateApplicationRequest{Name: "job"})
	heir := postCreated[wire.User](a.api, "/api/v1/users", wire.CreateUserRequest{Name: "heir", Roles: []string{"developer"}, Service: true})

	a.do("invite-user/", "roles", "owner")
	_, users := browse(a.t, a.d, token).open("/console/users", nil)
	a.expect(users, "anyone with the code", "!/do/uninvite-user/")

	contain := "contain-person/" + leaver
	a.expect(a.page("do/disable-user/"+leaver), "pending invitations, approvals and approval requests are also revoked")
	a.expect(a.do(contain, "confirm", "lea", "hand_over_to", "nobody"), "Hand over the user's applications to", "must be an enabled user")
	a.expect(a.do(contain, "confirm", "lea", "hand_over_to", "heir", "overlap_hours", "0"), "Overlap (hours) must be")

	preview := a.do(contain, "confirm", "lea", "left", "yes", "hand_over_to", "heir", "overlap_hours", "72")
	a.expect(preview, "Preview:", "the account is disabled", "which heir takes over", "!have changed")
	if got := a.application(app.Application.ID).CreatedBy; got != leaver {
		a.t.Errorf("the preview handed the application over to %s", got)
	}

	_, report := a.open("/console/do/"+contain, url.Values{
		"plan": {planField.FindStringSubmatch(preview)[1]}, "confirm": {"lea"}, "left": {"yes"},
		"hand_over_to": {"heir"}, "overlap_hours": {"72"},
	})
	a.expect(report, "Incident response report for lea", "Revoked: the user's access")
	if got := a.application(app.Application.ID); got.CreatedBy != heir.ID || got.OverlapEndsAt == "" {
		a.t.Errorf("got %+v, want it handed over with an overlap", got)
	}
}

func (a accessDesk) deleteCreator() {
	creator, token := a.join("dora", "developer")
	app := postCreated[wire.IssuedApplication](a.d.with(token), "/api/v1/applications", wire.CreateApplicationRequest{Name: "left"})

	a.do("delete-user/"+creator, "confirm", "dora")
	a.expect(a.page("users"), "The user dora was deleted.")
	a.expect(a.page("applications/"+app.Application.ID), "dora (deleted)")
}

func (a accessDesk) requestTenantDeletion() {
	made := postCreated[wire.InvitedTenant](a.api, "/api/v1/tenants", wire.CreateTenantRequest{Name: "sales"})
	a.expect(a.page("tenants"), "/do/invite-owner/sales", "!/do/invite-owner/default", "!/do/delete-tenant/default")

	owner := a.d.with(acceptInvitation(a.t, a.d, made.InvitationCode, "sam"))
	postCreated[wire.User](owner, "/api/v1/users", wire.CreateUserRequest{Name: "sue", Roles: []string{"admin"}, Password: "correct horse battery"})
	settings := requestOK[wire.Settings](owner, http.MethodGet, "/api/v1/settings", nil)
	settings.Approvals = []wire.ApprovalRule{{Act: "tenant.delete", Approvers: 1}, {Act: "settings.change", Approvers: 1}}
	if status, _, raw := owner.do(http.MethodPut, "/api/v1/settings", settings); status != http.StatusOK {
		a.t.Fatalf("require an approval: %d %s", status, raw)
	}

	requested := a.do("delete-tenant/sales", "confirm", "sales", "reason", "closed")
	link := regexp.MustCompile(`href="/console/([^"]+/([^"]+))"[^>]*>View request`).FindStringSubmatch(requested)
	if link == nil {
		a.t.Fatalf("no link to the request: %s", requested)
	}
	a.expect(a.page(link[1]), "Request to delete tenant sales", "closed", "/do/withdraw-tenant-deletion/"+link[2])
	a.expect(a.page("tenants"), "deletion requested", "!/do/delete-tenant/sales", "!/do/invite-owner/sales")

	a.do("withdraw-tenant-deletion/" + link[2])
	a.expect(a.page("tenants"), "was withdrawn", "/do/delete-tenant/sales", "!deletion requested")
}
