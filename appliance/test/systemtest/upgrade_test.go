package systemtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/appliance/release"
	"cryptoserve/tools/dev/testenv"
)

// TestUpgrade replaces the binary of a running node. The node must reject incompatible binaries and keep serving.
func TestUpgrade(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	f := newFreshHost(t)
	program := filepath.Join(f.dir, "cryptoserved")
	raw, err := os.ReadFile(binary)
	if err == nil {
		err = os.WriteFile(program, raw, 0o755) // #nosec G306 -- a program
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("RUNTIME_DIRECTORY", f.dir)
	d, lines := launchProgram(t, program, nil, "serve", "--config", f.config)
	d.dir = filepath.Join(f.dir, "data")
	f.awaitState(d, lines, "unprovisioned")
	record := f.init()
	f.awaitState(d, lines, "ready")

	upgrade := func(code int, says string, more ...string) {
		t.Helper()
		args := append([]string{"upgrade", "--socket", filepath.Join(f.dir, "node.sock")}, more...)
		if out, got := f.run("", args...); got != code || !strings.Contains(out, says) {
			t.Errorf("%v ended with %d, want %d and %q:\n%s", args, got, code, says, out)
		}
	}
	upgrade(0, "nothing to do")
	f.requireSignIn(&record, 0)
	f.expect(5, "--interrupt", "", "cluster", "restart")
	valid := f.read(f.config)
	f.write(f.config, valid+"\nno_such_key: 1\n")
	f.expect(5, "rejects the configuration", "", "cluster", "restart", "--interrupt")
	f.write(f.config, valid)
	f.expect(0, "running again", "", "cluster", "restart", "--interrupt")
	f.awaitState(d, lines, "ready")
	for _, installed := range []struct{ version, commands, check, says string }{
		{"exit 1", "", "", "cannot be executed"},
		{"echo cryptoserve 9.9", "", "", "cannot be executed"},
		{"echo cryptoserved 0.9", "echo 1", "", "protocol versions up to 1"},
		{"echo cryptoserved 0.9", "exit 2", "", "did not report a valid cluster protocol version"},
		{"echo cryptoserved 9.9", "echo 99", "exit 1", "rejects the configuration"},
		{"echo cryptoserved 9.9", "echo 99", "exit 0", "--interrupt"},
	} {
		f.write(program+".new", fmt.Sprintf(`#!/bin/sh
case "$*" in
version) %s ;;
"version --commands") %s ;;
"config check "*) %s ;;
*) exec %s "$@" ;;
esac
`, installed.version, installed.commands, installed.check, binary))
		if err := os.Chmod(program+".new", 0o755); err != nil { // #nosec G302 -- a program
			t.Fatal(err)
		}
		if err := os.Rename(program+".new", program); err != nil {
			t.Fatal(err)
		}
		upgrade(5, installed.says)
	}
	f.expect(5, "cannot upgrade ", "", "upgrade", "--all")
	f.expect(5, "cryptoserve upgrade", "", "cluster", "restart", "--interrupt")
	upgrade(0, release.Version+" -> 9.9", "--interrupt")
	f.awaitState(d, lines, "ready")
	f.requireSignIn(&record, 0)
	if out, code := f.run("", "upgrade", "--all"); code != 0 || !strings.Contains(out, "nothing to do") {
		t.Errorf("an operator's upgrade of a node that is up to date ended with %d:\n%s", code, out)
	}
	d.stop()
	verifyAudit(t, d.dir)
	if !strings.Contains(auditText(t, d.dir), `"node.upgrade"`) {
		t.Error("the audit log does not have it")
	}
}

// TestUpgradeClosedNode upgrades a node before its setup, and again while it is sealed.
func TestUpgradeClosedNode(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	for _, state := range []string{"unprovisioned", "sealed"} {
		f := newFreshHost(t)
		program := filepath.Join(f.dir, "cryptoserved")
		install := func(content string) {
			f.write(program+".new", content)
			err := os.Chmod(program+".new", 0o755) // #nosec G302 -- a program
			if err = errors.Join(err, os.Rename(program+".new", program)); err != nil {
				t.Fatal(err)
			}
		}
		newer := func(protocol int) string {
			return fmt.Sprintf("#!/bin/sh\ncase \"$*\" in\nversion) echo cryptoserved 9.9 ;;\n"+
				"'version --commands') echo %d ;;\n*) exec %s \"$@\" ;;\nesac\n", protocol, binary)
		}
		install(f.read(binary))
		t.Setenv("RUNTIME_DIRECTORY", f.dir)
		if state == "sealed" {
			d, _ := f.serve("unprovisioned")
			f.init()
			d.stop()
			f.write(d.dir+"/sealed.json", "{}")
		}
		d, lines := launchProgram(t, program, nil, "serve", "--config", f.config)
		f.awaitState(d, lines, state)
		upgrade := []string{"upgrade", "--socket", filepath.Join(f.dir, "node.sock")}
		if state == "sealed" {
			install(newer(1))
			f.expect(5, "unseal", "", upgrade...)
		}
		install(newer(99))
		f.expect(0, "-> 9.9", "", upgrade...)
		f.awaitState(d, lines, state)
		d.stop()
	}
}
