//go:build !race

package systemtest

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/appliance/console"
	"cryptoserve/tools/dev/testenv"
)

func TestConsoleFormsWithoutTarget(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	b := browse(t, d, d.file("owner.token"))
	if resp, _ := b.open("/console/do/cancel-approval/", nil); resp.StatusCode != http.StatusNotFound {
		t.Errorf("got %s, want 404", resp.Status)
	}
	for _, pattern := range console.Paths() {
		if path, isForm := strings.CutSuffix(pattern, "{target...}"); isForm {
			if resp, _ := b.open(path, nil); resp.StatusCode == http.StatusInternalServerError {
				t.Errorf("%s: got status %s, want any other", path, resp.Status)
			}
		}
	}
}
