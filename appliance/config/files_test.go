package config

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReplacedFileChangesItsEntry(t *testing.T) {
	dir := t.TempDir()
	file, ca := filepath.Join(dir, "config.yaml"), filepath.Join(dir, "ca.pem")
	parse := func(certificates string) *Config {
		for path, text := range map[string]string{ca: certificates, file: "version: 1\ndata_dir: " + dir + `
sign_in: {providers: [{name: a, ca_file: ` + ca + `}]}
workload_identity: {discovery: [{issuer: "https://a", ca_file: ` + ca + `}]}
backup: {targets: [{name: a, s3: {ca_file: ` + ca + `}}, {name: b, directory: /srv/b}]}
`} {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		c, err := Parse(file)
		if err != nil {
			t.Fatal(err)
		}
		return &c
	}
	current := parse("old")
	for certificates, same := range map[string]bool{"old": true, "new": false} {
		next := current.Reloaded(parse(certificates))
		got := [...]bool{
			Unchanged(current, next, next.SignIn, current.SignIn),
			Unchanged(current, next, next.WorkloadIdentity, current.WorkloadIdentity),
			Unchanged(current, next, next.Backup.Targets[0], current.Backup.Targets...),
			Unchanged(current, next, next.Backup.Targets[1], current.Backup.Targets...),
		}
		if want := [...]bool{same, same, same, true}; got != want {
			t.Errorf("with the %s file: unchanged is %v, want %v", certificates, got, want)
		}
	}
}
