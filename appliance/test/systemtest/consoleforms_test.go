//go:build !race

package systemtest

import (
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestConsoleForms covers what the browser test of the everyday tasks does not: rejections, and the absence of JavaScript.
func TestConsoleForms(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed", "--kmip", "127.0.0.1:0")
	owner, b := d.as("owner.token"), browse(t, d, d.file("owner.token"))
	accepted := func(path string, changes ...string) string {
		t.Helper()
		text, rejection := b.submit("/console/do/"+path, changes...)
		if rejection != "" {
			t.Fatalf("%s: got rejection %q, want success", path, rejection)
		}
		return text
	}
	rejected := func(want, path string, changes ...string) {
		t.Helper()
		if _, rejection := b.submit("/console/do/"+path, changes...); !strings.Contains(rejection, want) {
			t.Errorf("%s: got %q, want %q", path, rejection, want)
		}
	}

	accepted("create-context/?sensitivity=critical&years=30", "name", "cards", "algorithm", "AES-256-GCM", "description", "kept",
		"days", "7", "after", "1000000", "self", "yes")
	if _, text := b.open("/console/do/apply-recommendation/cards", nil); !strings.Contains(text, "drops from 256 to 192 bits") {
		t.Errorf("the change to the algorithm policy is not announced: %s", text)
	}
	accepted("apply-recommendation/cards")
	if c := requestOK[wire.ContextDetail](owner, http.MethodGet, "/api/v1/contexts/cards", nil); c.Algorithm != "P256MLKEM768+AES-256-GCM" ||
		c.Description != "kept" || c.RotationDays != 7 || c.RotateAfter != 1000000 || !c.SelfService {
		t.Errorf("after the recommendation: %+v", c.Context)
	}
	rejected("violates its algorithm policy", "change-context/cards", "algorithm", "AES-128-GCM")
	accepted("change-context/cards", "algorithm", "AES-128-GCM", "relax", "yes")

	id := regexp.MustCompile(`app_till_[0-9a-f]{16}`).FindString(accepted("create-application/", "name", "till", "environment", "test"))
	accepted("test-policy/", "context", "cards", "application", "till")
	accepted("create-application/", "name", "till", "environment", "production", "keyless", "yes")
	rejected(id, "test-policy/", "context", "cards", "application", "till")
	accepted("test-policy/", "context", "cards", "application", id)

	create := "/console/do/create-credential-file/" + id
	form := b.plan(create)
	for _, want := range []string{"private_key", "already done"} { // the user reloads the result
		if _, text := b.open(create, form); !strings.Contains(text, want) {
			t.Errorf("the response lacks %q", want)
		}
	}

	link := regexp.MustCompile(regexp.QuoteMeta(d.url) + `/console/invitation#code=[^<]+`).FindString(accepted("invite-user/", "roles", "admin"))
	const password = "correct horse battery"
	resp, _ := browse(t, d, "").open("/console/invitation",
		map[string][]string{"code": {link}, "name": {"ann"}, "password": {password}, "again": {password}})
	if resp.StatusCode != http.StatusSeeOther {
		t.Fatalf("pasted invitation link: %s", resp.Status)
	}
	admin := browse(t, d, resp.Cookies()[0].Value)
	if _, text := admin.open("/console/do/invite-user/", nil); !strings.Contains(text, `value="developer"`) || strings.Contains(text, `value="owner"`) {
		t.Errorf("the roles differ from those that an administrator may assign: %s", text)
	}
	if _, text := admin.open("/console/do/enroll-kmip-client/", nil); strings.Contains(text, "KMIP is disabled") || !strings.Contains(text, "Only an owner") {
		t.Errorf("KMIP enrollment as an administrator: %s", text)
	}
}
