package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestRecordDirSeparatesSecrets(t *testing.T) {
	var screen bytes.Buffer
	a := &app{stdout: &screen, stderr: &screen, output: outputJSON}
	dir := filepath.Join(t.TempDir(), "new", "setup")
	out, err := a.openRecordDir(dir, &wire.FirstRun{Owners: []string{"alice", "../bob"}, Custodians: "2 of 2"})
	if err != nil {
		t.Fatal(err)
	}
	out.forceNew = filepath.Join(t.TempDir(), forceNewFile)
	if err := os.WriteFile(out.forceNew, []byte("SECRET-7\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	record := &wire.FirstRunRecord{
		Prometheus: &wire.PrometheusJob{Targets: []string{"node-1:9464"}, Token: "SECRET-6"},
		CA:         "the CA", Shares: []string{"SECRET-1\n", "SECRET-2\n"}, Invitation: "SECRET-3",
		Owners: []wire.FirstOwner{{Name: "alice", Password: "SECRET-4"}, {Name: "../bob", Password: "SECRET-5"}},
	}
	if err := out.Write(record, "version: 1"); err != nil {
		t.Fatal(err)
	}
	if err := out.Done(record); err != nil || strings.Contains(screen.String(), "SECRET") {
		t.Errorf("Done: %v\n%s", err, &screen)
	}
	for name, want := range map[string]string{
		"share-1.txt": "SECRET-1\n", "share-2.txt": "SECRET-2\n", "invitation.txt": "SECRET-3\n",
		"password-alice.txt": "SECRET-4\n", "password-..%2Fbob.txt": "SECRET-5\n",
		"prometheus/token": "SECRET-6\n", forceNewFile: "SECRET-7\n",
	} {
		got, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || string(got) != want {
			t.Fatalf("%s holds %q, %v; want %q", name, got, err, want)
		}
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v; want mode 0600", name, info, err)
		}
	}
	if _, err := os.Stat(out.forceNew); err == nil {
		t.Error("the node still has the force-new credential")
	}
	for _, name := range []string{"ca.pem", "record.txt", "prometheus/job.yml", "prometheus/targets.yml"} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || bytes.Contains(got, []byte("SECRET")) {
			t.Errorf("%s holds %q, %v", name, got, err)
		}
	}
}

func TestRecordDirNeverOverwrites(t *testing.T) {
	in := &wire.FirstRun{Owners: []string{"alice"}, Custodians: "2 of 3"}
	for _, name := range []string{"ca.pem", "record.txt", "password-alice.txt", "share-3.txt", "invitation.txt"} {
		dir := t.TempDir()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte("from another cluster"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := new(app).openRecordDir(dir, in); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("with an existing %s: %v", name, err)
		}
		got, _ := os.ReadFile(path)
		if entries, _ := os.ReadDir(dir); len(entries) != 1 || string(got) != "from another cluster" {
			t.Errorf("the check changed the directory: %v, %s holds %q", entries, name, got)
		}
		if _, err := new(app).openRecordDir(path, in); err == nil {
			t.Error("a file was accepted as the directory")
		}
	}
}
