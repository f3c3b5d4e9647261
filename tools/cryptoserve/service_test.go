package main

import (
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func TestBackupDropIn(t *testing.T) {
	names := map[string]bool{}
	for dir, want := range map[string]string{
		"/mnt/backups/":       `ReadWritePaths="-/mnt"`,
		"/mnt/a-b":            `ReadWritePaths="-/mnt"`,
		"/mnt/a/b":            `ReadWritePaths="-/mnt/a"`,
		"/mnt/100% of keys/a": `ReadWritePaths="-/mnt/100%% of keys"`,
		"/homely":             `ReadWritePaths="-/homely"`,
	} {
		name, content, err := backupDropIn(dir)
		if err != nil || !strings.HasSuffix(content, "\n"+want+"\n") || names[name] || strings.Contains(name, "/") {
			t.Errorf("%s: %s holds %q, %v", dir, name, content, err)
		}
		names[name] = true
	}
	for _, dir := range []string{"/", "/mnt/..", "backups", "/mnt/a\nUser=root", `/mnt/a" "/etc`, "/home/x", "/tmp"} {
		if _, content, err := backupDropIn(dir); err == nil {
			t.Errorf("%q was accepted: %s", dir, content)
		}
	}
}

func TestUnmountedShare(t *testing.T) {
	const fstab = "/dev/a / ext4\n#old:/x /nfs/old nfs\nnas:/x /nfs/my\\040keys/ nfs\nnas:/y /nfs/up nfs\n"
	const mounts = "nas:/y /nfs/up nfs rw 0 0\n"
	for dir, want := range map[string]string{
		"/nfs/my keys": "/nfs/my keys", "/nfs/my keys/site": "/nfs/my keys", "/nfs/up/site": "", "/nfs/old": "", "/srv": "",
	} {
		if got := unmounted(dir, fstab, mounts); got != want {
			t.Errorf("%s: got %q, want %q", dir, got, want)
		}
	}
}

// The host must stay unchanged as long as anything else in the setup file is wrong.
func TestOnlyBackupProblemsChangeTheHost(t *testing.T) {
	for fields, want := range map[string]bool{
		"host.backup_dir": true, "config.backup.targets[1]": true, "host.backup_dir owners": false, "": false,
	} {
		rejected := new(client.Error)
		for field := range strings.FieldsSeq(fields) {
			rejected.Fields = append(rejected.Fields, wire.ProblemField{Field: field})
		}
		if got := onlyBackupProblems(rejected); got != want {
			t.Errorf("%q: got %v, want %v", fields, got, want)
		}
	}
}
