//go:build !race

package systemtest

import (
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// expectOnPage checks whether a page contains a text.
func (b *browser) expectOnPage(path, part string, want bool) {
	b.t.Helper()
	if resp, text := b.open(path, nil); resp.StatusCode != http.StatusOK || strings.Contains(text, part) != want {
		b.t.Errorf("%s: %s; want contains(%q) = %t: %s", path, resp.Status, part, want, text)
	}
}

// TestConsoleChecklist completes the checklist, and checks that features enter the navigation when they are enabled.
func TestConsoleChecklist(t *testing.T) {
	testenv.Slow(t)
	port := freePorts(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	b := browse(t, d, d.file("owner.token"))
	run := func(operation string, fields ...string) {
		t.Helper()
		if _, rejection := b.submit("/console/do/"+operation+"/", fields...); rejection != "" {
			t.Fatalf("%s: got rejection %q, want success", operation, rejection)
		}
	}
	features := func(enabled bool) {
		t.Helper()
		b.expectOnPage("/console/keys", `href="/console/secret-stores"`, enabled)
		b.expectOnPage("/console/keys", `href="/console/kmip-objects"`, enabled)
		b.expectOnPage("/console/keys", `href="/console/key-stores"`, false)
		b.expectOnPage("/console/cluster-settings", "KMIP clients and objects", !enabled)
	}
	const checklist, token = "Finish setting up", "0123456789abcdef0123456789abcdef"
	features(false)
	b.expectOnPage("/console/kmip-objects", "KMIP objects", true)
	hidden, _ := b.open("/console/hide-checklist", url.Values{})
	if _, text := b.open("/console/", nil, "Cookie", "checklist="+hidden.Cookies()[0].Value); strings.Contains(text, checklist) {
		t.Error("the checklist was not hidden")
	}
	run("create-backup")
	run("backup-schedule", "every", "24h")
	const edit = "/console/do/change-cluster-settings/"
	form := b.fill(edit, "accept-warnings", "yes", "settings", fmt.Sprintf(
		"vault.enabled: true\nmetrics.listen: 127.0.0.1:%d\nmetrics.token: %s\nkmip.listen: 127.0.0.1:%d", port, token, port+1))
	_, effects := b.open(edit, form)
	form.Set("plan", planField.FindStringSubmatch(effects)[1])
	b.open(edit, form)
	features(true)
	for _, presented := range []string{"wrong", token} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("https://127.0.0.1:%d/metrics", port), http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+presented)
		resp, err := b.client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		b.expectOnPage("/console/monitoring", "not scraped", presented != token)
		b.expectOnPage("/console/", checklist, presented != token)
	}
}

// TestConsolePicker searches for a context with and without JavaScript.
func TestConsolePicker(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	b := browse(t, d, d.file("owner.token"))
	const create, suggest = "/console/do/create-key/", "/console/suggestions/contexts?text="
	form := b.plan(create)
	for i := range 21 {
		postCreated[wire.Context](d.as("owner.token"), "/api/v1/contexts", wire.CreateContextRequest{Name: fmt.Sprint("archive-", i)})
	}
	b.expectOnPage(create, "More names match", true)
	b.expectOnPage(create, `<option value="user-pii"`, false)
	b.expectOnPage(suggest+"PII", `"value":"user-pii"`, true)
	b.expectOnPage(suggest+"archive-1,pii&several", `"value":"archive-1,user-pii"`, true)
	b.expectOnPage(suggest+"user-pii,pii&several", "No matching names", true)
	b.expectOnPage("/console/suggestions/grants?text=PII", `"value":"user-pii"`, true)
	b.expectOnPage("/console/suggestions/policy-operations?several&text=protect,DECRYPT", `"value":"protect,crypto.decrypt"`, true)
	postCreated[wire.Policy](d.as("owner.token"), "/api/v1/policies", wire.CreatePolicyRequest{
		Name: "linked", PolicySpec: wire.PolicySpec{Expression: "true", Enforcement: "warn", Contexts: []string{"archive-1", "user-pii"}},
	})
	b.expectOnPage("/console/policies/linked", `</a>, <a href="/console/contexts/user-pii">`, true)
	b.expectOnPage("/console/audit?action=policy.create&result=started", `href="/console/policies/linked"`, true)
	b.expectOnPage("/console/audit?action=context.create", `href="/console/contexts/archive-20"`, true)
	form.Set("name", "bills")
	form.Set("context", "PII")
	form.Set("suggest", "yes")
	if _, text := b.open(create, form); !strings.Contains(text, `<option value="user-pii"`) || !strings.Contains(text, `value="bills"`) ||
		failures.MatchString(text) {
		t.Errorf("want the same form with new suggestions: %s", text)
	}
}
