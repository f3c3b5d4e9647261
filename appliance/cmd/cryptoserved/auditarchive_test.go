package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestArchiveExitCodes(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv(directVariable, "1")
	for name, text := range map[string]string{
		"foreign/audit-archive/notes":                                         "",
		"damaged/audit-archive/c.n.1/00000000000000/00000000000000000001.zst": "junk",
		"targets.yaml": "backup: {targets: [{name: share, directory: " + dir + "/foreign}]}",
	} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct {
		args, text string
		code       int
	}{
		{".", "no audit archive", exitError},
		{"damaged", "TAMPERED", exitError},
		{"foreign --from 2026-10-01", "INCOMPLETE", exitIncomplete},
		{"share --config targets.yaml", "INCOMPLETE", exitIncomplete},
		{"other --config targets.yaml", "no backup target", exitError},
		{"foreign --policy targets.yaml", "--policy", exitError},
		{"foreign --policy typo.policy", "--policy typo.policy: ", exitError},
		{"typo", "typo does not exist; check the path", exitError},
		{"foreign --to soon", "--to", exitUsage},
	} {
		var records, report strings.Builder
		root := newRootCommand(&records, &report)
		root.SetArgs(strings.Fields("audit export-archive " + tt.args))
		err := root.Execute()
		if err == nil || exitCode(err) != tt.code || records.Len() > 0 || !strings.Contains(report.String()+err.Error(), tt.text) {
			t.Errorf("%s: got %v, want exit code %d, %q and no records\n%s%s",
				tt.args, err, tt.code, tt.text, &records, &report)
		}
	}
}
