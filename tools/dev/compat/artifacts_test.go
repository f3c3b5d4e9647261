//go:build compat

package compat

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

// TestCompatEvidencePack verifies a release's evidence pack, which includes deriving its tables from its logs again.
func TestCompatEvidencePack(t *testing.T) {
	t.Parallel()
	_, cli := buildCurrent(t)
	eachRelease(t, "v4", func(t *testing.T, version string) {
		dir, _ := unpacked(t, version)
		newUser(t).run("", cli, "audit", "verify", filepath.Join(dir, packDir), "--policy", filepath.Join(dir, policyFile))
		Report(t, "evidence pack of "+version, "packs verified", 1)
	})
}

// TestCompatDeclarativeManifest applies the file that a release exported to the same tenant, which must change nothing.
func TestCompatDeclarativeManifest(t *testing.T) {
	t.Parallel()
	daemon, cli := buildCurrent(t)
	eachRelease(t, "v4", func(t *testing.T, version string) {
		dir, _ := unpacked(t, version)
		u := newUser(t)
		u.login(cli, serve(t, daemon, "serve", "--config", filepath.Join(dir, configFile)), dir, "user-owner")
		out := u.run("", cli, "apply", "-f", filepath.Join(dir, tenantFile), "--yes", "--output", "json")
		if lacks, err := MissingFields([]byte(out), []byte(`{"changed": false}`)); err != nil || len(lacks) > 0 {
			t.Errorf("got missing fields %v, %v, want none: %s", lacks, err, out)
		}
		Report(t, "manifest of "+version, "objects", strings.Count(read(t, dir, tenantFile), "- name: "))
	})
}

// TestCompatBackupBeforeFinalization requires that a release can read a backup that the current daemon creates before
// the upgrade is finalized, because an operator may still roll back.
func TestCompatBackupBeforeFinalization(t *testing.T) {
	t.Parallel()
	daemon, cli := buildCurrent(t)
	eachRelease(t, "v4", func(t *testing.T, version string) {
		dir, _ := unpacked(t, version)
		u, args := newUser(t), []string{"serve", "--config", filepath.Join(dir, configFile)}
		upgraded := start(t, daemon, args...)
		u.login(cli, upgraded.url, dir, "user-operator")
		var run wire.BackupRun
		// The schedule may be running a backup of its own.
		u.await("a backup", func(code int, out string) bool {
			return code == 0 && json.Unmarshal([]byte(out), &run) == nil
		}, cli, "backup", "create", "--output", "json")
		if err := upgraded.stop(); err != nil {
			t.Fatal(err)
		}
		serve(t, released(t, Daemon, version), args...)
		u.await("a rehearsal", func(code int, _ string) bool { return code == 0 }, cli, "backup", "rehearse", run.Backup)
		Report(t, "daemon of "+version, "current backups rehearsed after a rollback", 1)
	})
}
