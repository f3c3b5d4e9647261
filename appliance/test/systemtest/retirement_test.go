//go:build !race

package systemtest

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestRetiringNeedsNoForce follows the manual for a key version and a password that were just used. Each destruction must
// fail without the step before it.
func TestRetiringNeedsNoForce(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--vault")

	keyID := d.as("app.token").encrypt("user-pii", "row").KeyID
	expect := func(code int, line string) {
		t.Helper()
		cmd := ownerCLI(t, d, strings.Fields(strings.ReplaceAll(line, "VERSION", keyID))[1:]...)
		if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code {
			t.Fatalf("%s: got %v, want exit code %d: %s", line, cmd.ProcessState, code, out)
		}
	}

	page, err := os.ReadFile("../../docs/operate/key-rotation.md")
	if err != nil {
		t.Fatal(err)
	}
	block := string(regexp.MustCompile("cryptoserve context minimum-version user-pii[^`]*").Find(page))
	destroy := string(regexp.MustCompile("cryptoserve key destroy VERSION --reason retired[^`]*").Find(page)) + " --yes"

	expect(0, "cryptoserve context rotate user-pii")
	expect(5, destroy)
	expect(0, block)
	expect(0, destroy)

	vault := d.as("vault.token")
	transport := d.transport()
	t.Cleanup(transport.CloseIdleConnections)
	vault.http.Transport = transport // the OpenAPI document does not describe the Vault-compatible API

	const password = "/v1/secret/data/shop/db" // #nosec G101 -- a path
	requestOK[any](vault, http.MethodPost, password, `{"data":{"password":"old"}}`)
	requestOK[any](vault, http.MethodGet, password, nil)
	requestOK[any](vault, http.MethodPost, password, `{"data":{"password":"new"}}`)

	steps := codeBlocks(t, "operate/secrets.md", "Retention")[0]
	expect(5, steps[1])
	expect(0, steps[0])
	expect(0, steps[1])
	d.stop()
}
