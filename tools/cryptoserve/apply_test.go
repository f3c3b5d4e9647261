package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"cryptoserve/appliance/test/programs"
)

// TestApplyAndExport copies a tenant's configuration from one real node to another.
func TestApplyAndExport(t *testing.T) {
	first, firstDir := startDaemon(t)
	second, secondDir := startDaemon(t)
	sample, err := filepath.Abs("../../api/manifest/testdata/full.yaml")
	if err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Dir: filepath.Join("testdata", "apply"), RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			env.Vars = append(env.Vars, "FIRST="+first, "FIRST_DIR="+firstDir, "SECOND="+second,
				"SECOND_DIR="+secondDir, "SAMPLE="+sample)
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"code": checkCode},
	})
}

// BenchmarkApplyUnchanged measures a run of the CLI that finds nothing to change in an export of 1,000 objects.
func BenchmarkApplyUnchanged(b *testing.B) {
	server, dir := startDaemon(b)
	cli, err := programs.Build(b.TempDir(), programs.CLI)
	if err != nil {
		b.Fatal(err)
	}
	run := func(stdin string, args ...string) string {
		cmd := exec.Command(cli, append(args, "--server", server, "--ca", filepath.Join(dir, "ca.pem"),
			"--token-file", filepath.Join(dir, "owner.token"))...)
		cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), os.Stderr
		out, err := cmd.Output()
		if err != nil {
			b.Fatal(err)
		}
		return string(out)
	}
	text := `issuers: [{name: ci, issuer: "https://ci.example.org", audience: keys, jwks: {keys: [
  {kty: OKP, crv: Ed25519, x: 11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo}]}}]` + "\n"
	for section, entry := range map[string]string{
		"contexts": "{name: c%[1]d}",
		"keys":     "{name: k%[1]d, context: c%[1]d, algorithm: Ed25519}",
		"policies": `{name: p%[1]d, contexts: [c%[1]d], expression: "identity.team == 't%[1]d'"}`,
		"applications": "{name: a%[1]d, grants: [{context: c%[1]d, encrypt: true}], " +
			"bindings: [{issuer: ci, subject: s%[1]d}]}",
	} {
		text += section + ":\n"
		for i := range 250 {
			text += fmt.Sprintf("  - "+entry+"\n", i)
		}
	}
	run(text, "apply", "-f", "-")
	exported := run("", "export")
	for b.Loop() {
		if out := run(exported, "apply", "-f", "-", "--output", "json"); !strings.Contains(out, `"changes": []`) {
			b.Fatalf("got %v, want no changes", out)
		}
	}
}
