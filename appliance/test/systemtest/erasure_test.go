//go:build !race

package systemtest

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// ownerCLI returns a CLI command that runs as the owner of a development node.
func ownerCLI(t *testing.T, d *daemon, args ...string) *exec.Cmd {
	cmd := exec.Command(cliPath(t), args...)
	cmd.Env = []string{
		"CRYPTOSERVE_HOME=" + t.TempDir(), "CRYPTOSERVE_SERVER=" + d.url, "CRYPTOSERVE_TOKEN=" + d.file("owner.token"),
		"CRYPTOSERVE_CA=" + filepath.Join(d.dir, "ca.pem"),
	}
	return cmd
}

// TestErasingOnePerson follows the manual's recipe, and then tries to read the erased data.
func TestErasingOnePerson(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := dev(t, filepath.Join(t.TempDir(), "D"))

	var keyID string
	follow := func(lines ...string) (last string) {
		for _, line := range lines {
			line = strings.NewReplacer("shop", "demo", "VERSION", keyID, "NUMBER", "1", "'", "").Replace(line)
			out, err := ownerCLI(t, d, strings.Fields(line)[1:]...).CombinedOutput()
			if err != nil {
				t.Fatalf("%s: %v: %s", line, err, out)
			}
			last = string(out)
		}
		return last
	}

	recipe := codeBlocks(t, "operate/key-rotation.md", "Erase one person's data")
	follow(recipe[0]...)
	follow("cryptoserve context create person-1",
		"cryptoserve app token create shop --name granted -o "+filepath.Join(d.dir, "granted.token"))

	app := d.as("granted.token") // an access token from before the grant does not cover it
	erased, kept := app.encrypt("person-4711", "erased"), app.encrypt("person-1", "kept")
	keyID = erased.KeyID
	follow(recipe[1]...)

	app.requireDecrypts("person-1", kept.Ciphertext, "kept")
	request := wire.DecryptRequest{Context: "person-4711", Ciphertext: erased.Ciphertext}
	app.requireProblem(http.StatusBadRequest, "decrypt-failed", http.MethodPost, "/api/v1/crypto/decrypt", request)

	waitFor(t, "the CLI and the dashboard to show the attempt", func() bool {
		_, dashboard := browse(t, d, d.file("owner.token")).open("/console/", nil)
		return strings.Contains(dashboard, "keep-version/"+keyID) &&
			strings.Contains(follow("cryptoserve key version VERSION"), "demo tried to use this version")
	})
	d.stop()
}
