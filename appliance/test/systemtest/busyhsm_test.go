package systemtest

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/tools/dev/testenv"
)

func TestBusyHSMIsNoOutage(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	generateSlowly(t, "minimal", 0)
}

// generateSlowly creates a key with the CLI on an HSM that runs one command at a time and takes at least the given
// time. Meanwhile it encrypts over new connections. It returns the CLI's standard error.
func generateSlowly(t *testing.T, profile string, duration time.Duration) string {
	cli, err := buildCLI()
	if err != nil {
		t.Fatal(err)
	}
	c, hold := hsmtest.SoftHSM(t), filepath.Join(t.TempDir(), "hold")
	c.Module = hsmtest.Shim(t, c.Module, hsmtest.Serial(), hsmtest.HoldsKeyPairs(hold))
	config := writeTokenConfig(t, c)
	edit(t, config, "hsm:\n", "hsm:\n  profile: "+profile+"\n")
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--config", config)
	transport := d.transport()
	transport.DisableKeepAlives = true
	app := d.as("app.token")
	app.http.Transport = transport
	app.encrypt("user-pii", "hello")

	create := exec.CommandContext(t.Context(), cli, "--server", d.url, "--ca", filepath.Join(d.dir, "ca.pem"),
		"--token-file", filepath.Join(d.dir, "owner.token"),
		"key", "create", "slow", "--context", "general", "--algorithm", "RSA-PSS-2048", "--protection", "hsm")
	var stderr strings.Builder
	create.Env, create.Stderr = []string{"CRYPTOSERVE_HOME=" + t.TempDir()}, &stderr
	noError(t, os.WriteFile(hold, nil, 0o600))
	creating := programs.StartUntilCleanup(t, create, syscall.SIGKILL)
	poll(t, "the start of the generation", func() bool {
		app.encrypt("user-pii", "hello")
		return os.Remove(hold+".waiting") == nil
	})
	began, encryptions := time.Now(), 0
	for round := 0; round < 2 || time.Since(began) < duration; round++ {
		problem := app.requireProblem(http.StatusServiceUnavailable, "hsm-unavailable", http.MethodPost,
			cryptoPath+"random", wire.RandomRequest{Bytes: 16})
		if !problem.Retryable || !strings.Contains(problem.Detail, "generating a key") {
			t.Fatalf("got %+v, want a retryable error that names the generation", problem)
		}
		for range 10 {
			app.encrypt("user-pii", "hello")
			encryptions++
		}
		if status, _, body := app.do(http.MethodGet, "/health/ready", nil); status != http.StatusOK {
			t.Fatalf("got %d %s, want a ready node", status, body)
		}
	}
	if err := errors.Join(os.Remove(hold), creating.Wait()); err != nil {
		t.Fatalf("key create: %v\n%s", err, &stderr)
	}
	t.Logf("%d encryptions during a generation of %v", encryptions, time.Since(began))
	requestOK[wire.SignResponse](app, http.MethodPost, cryptoPath+"sign",
		wire.SignRequest{Key: "slow", Message: []byte{1}})
	return stderr.String()
}
