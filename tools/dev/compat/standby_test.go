//go:build compat

package compat

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

// serveStandby starts the archived standby, and waits until it is healthy. The user must be logged in to the primary.
func (u user) serveStandby(daemon, cli, dir string) {
	u.t.Helper()
	serve(u.t, daemon, "serve", "--config", filepath.Join(dir, standbyConfigFile))
	u.await("a healthy standby", func(code int, out string) bool {
		var c wire.Cluster
		return code == 0 && json.Unmarshal([]byte(out), &c) == nil &&
			slices.ContainsFunc(c.Members, func(m wire.ClusterMember) bool { return m.Standby && m.Now != nil && m.Now.Healthy })
	}, cli, "cluster", "status", "--output", "json")
}

// await repeats a program until done accepts its exit code and output.
func (u user) await(what string, done func(code int, out string) bool, args ...string) {
	u.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		code, out, stderr := u.try("", args...)
		if done(code, out) {
			return
		}
		if time.Now().After(deadline) {
			u.t.Fatalf("timed out waiting for %s: exit code %d\n%s\n%s", what, code, out, stderr)
		}
	}
}

// TestCompatStandbyPromotion promotes a release's standby, as after the loss of the primary, and uses its keys.
func TestCompatStandbyPromotion(t *testing.T) {
	t.Parallel()
	daemon, _ := buildCurrent(t)
	eachRelease(t, "v4", func(t *testing.T, version string) {
		dir, m := unpacked(t, version)
		config := filepath.Join(dir, standbyConfigFile)
		// A promotion requires the adopted keys, so give the standby the primary's key store.
		store := regexp.MustCompile(`\{name: pki, .*\}`).FindString(read(t, dir, configFile))
		if err := editConfig(filepath.Dir(config), "\nhsm: {", "\nhsm: {stores: ["+store+"], "); err != nil {
			t.Fatal(err)
		}
		newUser(t).run("", daemon, "cluster", "promote", "--config", config, "--primary-is-fenced",
			"--credential", filepath.Join(dir, "force-new.credential"))
		n := replay(t, m, dir, serve(t, daemon, "serve", "--config", config), usesVaultToken)
		Report(t, "standby of "+version, "requests after a promotion", n)
	})
}
