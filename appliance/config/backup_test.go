package config

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestBackupConfig(t *testing.T) {
	dir := t.TempDir()
	key := filepath.Join(dir, "key")
	if err := os.WriteFile(key, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s3 := func(change func(*S3Config)) BackupTargetConfig {
		c := S3Config{Endpoint: "https://s3.example.com", Bucket: "backups", AccessKey: "AKID", SecretKeyFile: key}
		change(&c)
		return BackupTargetConfig{Name: "offsite", S3: &c}
	}
	local := BackupTargetConfig{Name: "local", Directory: filepath.Join(dir, "data", "backups")}
	good := BackupConfig{Targets: []BackupTargetConfig{local, s3(func(*S3Config) {})}}
	if problems := good.problems(); len(problems) > 0 {
		t.Fatalf("valid targets: got problems %v, want none", problems)
	}
	if problems := good.fileProblems(); len(problems) != 1 || !strings.Contains(problems[0].Error(), "targets[0]") {
		t.Errorf("a directory that is not there: %v", problems)
	}
	targets, err := good.Open(filepath.Join(dir, "data"), slog.New(slog.DiscardHandler))
	if err != nil || len(targets) != 2 || len(good.fileProblems()) > 0 {
		t.Fatalf("Open: got %v, %v, want 2 targets and no file problems", targets, err)
	}
	// An unmounted share must not prevent the node from starting.
	away := BackupConfig{Targets: []BackupTargetConfig{{Name: "share", Directory: filepath.Join(dir, "away")}}}
	if targets, err := away.Open(filepath.Join(dir, "data"), slog.New(slog.DiscardHandler)); err != nil || len(targets) != 1 {
		t.Errorf("Open with an unmounted share: got %v, %v, want 1 target", targets, err)
	}
	if _, err := os.Stat(filepath.Join(dir, "away")); err == nil {
		t.Error("a directory outside of the data directory was made")
	}
	for name, c := range map[string]struct {
		target BackupTargetConfig
		says   string
	}{
		"no place":       {BackupTargetConfig{Name: "x"}, "one of 'directory' and 's3'"},
		"two places":     {BackupTargetConfig{Name: "x", Directory: "/a", S3: &S3Config{}}, "one of 'directory' and 's3'"},
		"no name":        {BackupTargetConfig{Directory: "/a"}, ".name"},
		"twice":          {local, "duplicate name"},
		"relative":       {BackupTargetConfig{Name: "x", Directory: "a"}, "absolute"},
		"no TLS":         {s3(func(c *S3Config) { c.Endpoint = "http://s3.example.com" }), ".s3:"},
		"no bucket":      {s3(func(c *S3Config) { c.Bucket = "" }), ".s3:"},
		"no secret file": {s3(func(c *S3Config) { c.SecretKeyFile = "" }), "secret_key_file"},
		"relative CA":    {s3(func(c *S3Config) { c.CAFile = "ca.pem" }), "ca_file"},
	} {
		bad := BackupConfig{Targets: []BackupTargetConfig{local, c.target}}
		problems := bad.problems()
		if len(problems) == 0 || !strings.Contains(problems[0].Error(), c.says) {
			t.Errorf("%s: got problems %v, want %q in the first", name, problems, c.says)
		}
	}
	missing := BackupConfig{Targets: []BackupTargetConfig{s3(func(c *S3Config) { c.SecretKeyFile = filepath.Join(dir, "none") })}}
	if _, err := missing.Open(dir, slog.New(slog.DiscardHandler)); err != nil || len(missing.fileProblems()) != 1 {
		t.Errorf("a missing secret key must fail the check, but not the start: %v", err)
	}
}
