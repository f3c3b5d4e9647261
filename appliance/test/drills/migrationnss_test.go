//go:build realtoken

package drills

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/hsm/hsmtest"
)

// newNSS returns a new NSS database. `make test-tokens` installs the packages that it needs.
func newNSS(t *testing.T) hsm.Config {
	t.Helper()
	const script = `settings=$(sh ../../../hsm/hsmtest/testdata/tokens/nss.sh up "$0") && eval "$settings" &&
		printf '%s\n%s' "$PKCS11_MODULE" "$PKCS11_PARAMETERS"`
	var log strings.Builder
	up := exec.Command("sh", "-c", script, filepath.Join(t.TempDir(), "nss"))
	up.Stderr = &log
	out, err := up.Output()
	if err != nil {
		t.Fatalf("create an NSS database: %v\n%s", err, &log)
	}
	module, parameters, _ := strings.Cut(string(out), "\n")
	return hsm.Config{Module: module, Parameters: parameters, TokenLabel: hsmtest.Label, PIN: sensitive.New([]byte("1234"))}
}

func TestMigrationToNSS(t *testing.T) {
	s := newSite(t, 1, "")
	s.encryptSamples("before")
	migratePilot(s, newNSS)
	s.decryptSamples()
}

func TestRecoveryAfterLosingNSS(t *testing.T) { recoverLostHSM(t, newNSS) }
