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

// TestChangesThatRejectTrafficSaySo makes two mistakes: it disables a protocol that is in use, and mistypes a policy.
func TestChangesThatRejectTrafficSaySo(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := dev(t, filepath.Join(t.TempDir(), "D"))
	app, owner := d.as("app.token"), d.as("owner.token")

	setVault := func(enabled, dryRun bool) string {
		change := wire.ChangeClusterSettingsRequest{Set: map[string]any{"vault.enabled": enabled}, DryRun: dryRun}
		_, _, text := owner.do(http.MethodPatch, "/api/v1/cluster/settings", change)
		return string(text)
	}
	setVault(true, false)

	vault := d.with(app.token)
	vault.http.Transport = d.transport() // the native API's document does not describe this API
	waitFor(t, "the Vault-compatible API", func() bool {
		status, _, _ := vault.do(http.MethodGet, "/v1/auth/token/lookup-self", nil)
		return status == http.StatusOK
	})
	vault.http.CloseIdleConnections()

	if preview := setVault(false, true); !strings.Contains(preview, "the Vault-compatible API. The last such request") {
		t.Errorf("the preview omits the recent use: %s", preview)
	}

	app.encrypt("default", "before")
	b := browse(t, d, owner.token)
	const path = "/console/do/create-policy/"
	form := b.plan(path)
	form.Set("name", "production")
	form.Set("expression", `identity.environment == "prod"`)
	form.Set("enforcement", "enforce")
	form.Set("enabled", "yes")

	var override []string
	waitFor(t, "the console to ask for confirmation", func() bool {
		_, text := b.open(path, form)
		override = regexp.MustCompile(`name="override" value="(\w+)"`).FindStringSubmatch(text)
		if override == nil { // a busy host can take longer than the replay may
			owner.do(http.MethodDelete, "/api/v1/policies/production", nil)
		}
		return override != nil
	})
	app.encrypt("default", "not saved yet")

	form.Set("override", override[1])
	b.open(path, form)
	for range 10 {
		request := wire.EncryptRequest{Context: "default", Plaintext: []byte("x")}
		app.requireProblem(http.StatusForbidden, "forbidden", http.MethodPost, encryptPath, request)
	}

	waitFor(t, "the dashboard to name the policy", func() bool {
		_, text := b.open("/console/", nil)
		return strings.Contains(text, "The policy production denied 10 of these")
	})
	d.stop()
}
