//go:build !race

package systemtest

import (
	"html"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestConsoleSecrets manages a secret using only the links on the pages. Its path has the maximum length, needs
// escaping and ends in a space.
func TestConsoleSecrets(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed", "--vault")
	b, app := browse(t, d, d.file("owner.token")), d.as("vault.token")
	transport := d.transport()
	t.Cleanup(transport.CloseIdleConnections)
	app.http.Transport = transport // the OpenAPI document does not describe the Vault-compatible API
	leaf := "a@1 ?<b>" + strings.Repeat("x", 234) + " "
	name := "secret/shop/" + leaf
	data := "/v1/secret/data/shop/" + url.PathEscape(leaf)
	requestOK[any](app, http.MethodPost, data, `{"data":{"password":"hunter2"}}`)

	// follow returns the first link on a page that contains the given text.
	follow := func(page, part string) string {
		t.Helper()
		_, text := b.open(page, nil)
		if strings.Contains(text, "hunter2") || strings.Contains(text, "?<b>") {
			t.Errorf("%s shows the value, or does not escape the path", page)
		}
		for _, link := range addresses.FindAllStringSubmatch(text, -1) {
			if strings.Contains(link[1], part) {
				return html.UnescapeString(link[1])
			}
		}
		t.Fatalf("%s has no link to %s: %s", page, part, text)
		return ""
	}
	page := follow(follow(follow("/console/secret-stores", "secret-stores/secret"), "dir=shop"), "secret/shop/a")
	follow("/console/search?q=OP/A", "secret/shop/a")
	follow("/console/secret-stores/secret?find=A@1", "secret/shop/a")
	for _, step := range []struct {
		operation string
		form      url.Values
		status    int
		says      string
	}{
		{"change-secret", url.Values{"labels": {"team=web\r\nold=1"}}, 200, `{"old":"1","team":"web"}`},
		{"change-secret", url.Values{"labels": {"team=web"}}, 200, `{"team":"web"}`},
		{"delete-secret-version", nil, 404, `"destroyed":false`},
		{"undelete-secret-version", nil, 200, "hunter2"},
		{"destroy-secret", url.Values{"confirm": {name}, "reason": {"retired"}, "force": {"on"}}, 404, `"errors":[]`},
		{"cancel-secret-destruction", nil, 200, "hunter2"},
	} {
		link := follow(page, "/do/"+step.operation+"/")
		form := b.plan(link)
		form.Set("plan", html.UnescapeString(form.Get("plan"))) // the path's space is "+" there
		maps.Copy(form, step.form)
		if resp, text := b.open(link, form); resp.StatusCode != http.StatusSeeOther {
			t.Fatalf("%s: got status %s, want 303: %s", step.operation, resp.Status, text)
		}
		status, _, body := app.do(http.MethodGet, data, nil)
		if status != step.status || !strings.Contains(string(body), step.says) {
			t.Errorf("after %s: %d %s, want %d and %s", step.operation, status, body, step.status, step.says)
		}
	}
}
