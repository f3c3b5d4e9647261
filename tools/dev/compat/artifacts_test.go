//go:build compat

package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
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

// TestCompatBackupBeforeFinalization requires that the previous release can read a backup that the current daemon creates
// before the upgrade is finalized, because an operator may still roll back.
func TestCompatBackupBeforeFinalization(t *testing.T) {
	t.Parallel()
	daemon, cli := buildCurrent(t)
	dir, _ := unpacked(t, Previous)
	args := []string{"serve", "--config", filepath.Join(dir, configFile)}
	upgraded := start(t, daemon, args...)

	u := newUser(t)
	u.login(cli, upgraded.url, dir, "user-operator")
	var run wire.BackupRun
	// The schedule may be running a backup of its own.
	u.await("a backup", func(code int, out string) bool {
		return code == 0 && json.Unmarshal([]byte(out), &run) == nil
	}, cli, "backup", "create", "--output", "json")
	if err := upgraded.stop(); err != nil {
		t.Fatal(err)
	}

	serve(t, released(t, Daemon), args...)
	u.await("a rehearsal", func(code int, _ string) bool { return code == 0 }, cli, "backup", "rehearse", run.Backup)
	Report(t, "daemon of "+Previous, "current backups rehearsed after a rollback", 1)
}

// TestCompatAuditArchive verifies and exports a release's audit archive, and exports it again after the current
// daemon has added to it.
func TestCompatAuditArchive(t *testing.T) {
	t.Parallel()
	daemon, _ := buildCurrent(t)
	eachRelease(t, "v5", func(t *testing.T, version string) {
		dir, _ := unpacked(t, version)
		u := newUser(t)
		command := func(name string) []string {
			return []string{daemon, "audit", name, filepath.Join(dir, backupDir), "--policy", filepath.Join(dir, policyFile)}
		}
		u.run("", command("verify-archive")...)
		records := u.run("", command("export-archive")...)
		if !strings.Contains(records, `"action":"user.create"`) {
			t.Errorf("the export lacks the creation of a user: %.1000s", records)
		}
		serve(t, daemon, "serve", "--config", filepath.Join(dir, configFile))
		var later string
		u.await("a longer archive", func(code int, out string) bool {
			later = out
			return code == 0 && len(out) > len(records)
		}, command("export-archive")...)
		for record := range strings.Lines(records) {
			if !strings.Contains(later, strings.TrimSpace(record)) {
				t.Fatalf("the longer archive lacks a record of the release: %s", record)
			}
		}
		Report(t, "audit archive of "+version, "records", strings.Count(records, "\n")+1)
	})
}

// TestCompatSetupFile sets up a node from each release's setup file. The previous release must accept its file too, which
// shows that the file is valid.
func TestCompatSetupFile(t *testing.T) {
	t.Parallel()
	daemon, cli := buildCurrent(t)
	t.Run("current", func(t *testing.T) {
		eachRelease(t, "v5", func(t *testing.T, version string) {
			setUp(t, version, daemon, cli)
			Report(t, "setup file of "+version, "nodes set up", 1)
		})
	})
	t.Run("released", func(t *testing.T) {
		setUp(t, Previous, released(t, Daemon), released(t, CLI))
	})
}

func setUp(t *testing.T, version, daemon, cli string) {
	dir, u := t.TempDir(), newUser(t)
	in := func(name string) string { return filepath.Join(dir, name) }
	answers, fileErr := File(version, "setup.yaml")
	at, portErr := freeAddresses(replayHost)
	if err := errors.Join(fileErr, portErr); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		configFile:   fmt.Sprintf("version: 1\ndata_dir: %s\nlisten: %s\nlog: {level: error}\n", in("data"), at.api),
		"setup.yaml": relocate(string(answers), dirMark, dir, marks, at),
	} {
		if err := os.WriteFile(in(name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(in(backupDir), 0o700); err != nil {
		t.Fatal(err)
	}
	start(t, daemon, "serve", "--config", in(configFile))
	u.run("", cli, "init", "--file", in("setup.yaml"), "--out-dir", in("out"), "--setup", in("data/setup.json"))
	for _, name := range []string{"password-bob.txt", "share-5.txt", "invitation.txt", "force-new.credential", "prometheus"} {
		if _, err := os.Stat(in("out/" + name)); err != nil {
			t.Errorf("the output of init is incomplete: %v", err)
		}
	}
	u.run(read(t, in("out/password-alice.txt")), cli, "login", "--server", "https://"+at.api, "--ca", in("out/ca.pem"),
		"--user", "alice", "--password-stdin")
	shown := u.run("", cli, "cluster", "settings", "show", "--output", "json")
	want := object{"values": object{"service_name": "localhost", "vault.enabled": true, "kmip.listen": at.kmip}}
	if lacks, err := MissingFields([]byte(shown), encode(want)); err != nil || len(lacks) > 0 {
		t.Errorf("cluster settings: got missing fields %v, %v, want none", lacks, err)
	}
}
