package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/softhsm/softhsmtest"
	"cryptoserve/tools/dev/testenv"
)

// TestDaemon runs the sessions of testdata/daemon against a real node with a SoftHSM2 token.
func TestDaemon(t *testing.T) { runDaemon(t, "daemon") }

// TestDaemonRestore uses a separate node because a forced restore disables the applications of other scripts.
func TestDaemonRestore(t *testing.T) { runDaemon(t, "daemonrestore") }

// TestDaemonMigration uses a separate node because a migration examines the whole tenant, and needs the Vault API.
func TestDaemonMigration(t *testing.T) { runDaemon(t, "daemonmigrate") }

// TestDaemonTrial uses a separate node because it lowers the cluster's quotas.
func TestDaemonTrial(t *testing.T) { runDaemon(t, "daemontrial") }

// TestDaemonLookups has its own node, because it enables the Vault-compatible API.
func TestDaemonLookups(t *testing.T) { runDaemon(t, "daemonlookups") }

// generatesRSAKeys matches the working directories of the scripts that make the node generate RSA keys. On a small host,
// the node generates one at a time, and other slow requests could run out of time behind them. These scripts run alone.
var generatesRSAKeys = regexp.MustCompile(`script-(foreign|legacy|objects|vault)$`)

func runDaemon(t *testing.T, scripts string) {
	server, dir := startDaemon(t)
	runbooks, err := filepath.Abs("../../appliance/docs/runbooks")
	if err != nil {
		t.Fatal(err)
	}
	var node sync.RWMutex
	testscript.Run(t, testscript.Params{
		Dir:                 filepath.Join("testdata", scripts),
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Setup: func(env *testscript.Env) error {
			turn := node.RLocker()
			if generatesRSAKeys.MatchString(env.WorkDir) {
				turn = &node
			}
			turn.Lock()
			env.Defer(turn.Unlock)
			env.Setenv("CRYPTOSERVE_SERVER", server)
			env.Setenv("CRYPTOSERVE_CA", filepath.Join(dir, "ca.pem"))
			env.Setenv("CRYPTOSERVE_TOKEN_FILE", filepath.Join(dir, "app.token"))
			env.Values[scriptSourceKey{}] = new(atomic.Value)
			env.Setenv("RUNBOOKS", runbooks)
			env.Setenv("OWNER", filepath.Join(dir, "owner.token"))
			env.Setenv("APPLICATION", filepath.Join(dir, "app.token"))
			return nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"code":  checkCode,
			"mode":  checkMode,
			"clean": checkClean,
			"spoil": corruptLastByte,

			"hinted":            runHintedCommand,
			"issue-certificate": issueForRequest,
			"transit-backup":    writeTransitBackup,
			"vault-api":         callVaultAPI,
			"vault-source":      serveVaultSource,
		},
	})
}

// corruptLastByte implements `spoil FILE`, which corrupts the last byte of a file.
func corruptLastByte(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: spoil FILE")
	}
	name := ts.MkAbs(args[0])
	data, err := os.ReadFile(name)
	ts.Check(err)
	data[len(data)-1] ^= 1
	ts.Check(os.WriteFile(name, data, 0o600))
}

// startDaemon builds the daemon and starts it in a new directory.
func startDaemon(t testing.TB) (server, dir string) {
	t.Helper()
	dir = t.TempDir()
	server, end := startDaemonIn(t, dir)
	t.Cleanup(end)
	return server, dir
}

// startDaemonIn starts a node in dir, which may hold existing data. The node runs until end is called.
func startDaemonIn(t testing.TB, dir string, flags ...string) (server string, end func()) {
	t.Helper()
	testenv.Slow(t)
	testenv.Sequential(t) // the daemon is a separate process, built without the race detector
	binary, err := programs.Build(t.TempDir(), programs.Daemon)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("LD_PRELOAD", "") // until the test ends
	if err := softhsmtest.PreloadRSAKeys(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(binary, "dev", "--dir", dir, "--listen", "127.0.0.1:0")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Stdout = programs.ToLines()
	daemon := programs.StartUntilCleanup(t, cmd, syscall.SIGTERM)
	end = func() {
		if err := errors.Join(daemon.Stop(syscall.SIGTERM), daemon.Wait()); err != nil {
			t.Errorf("the daemon ended with %v", err)
		}
		if t.Failed() {
			t.Logf("its log:\n%s", daemon.Output)
		}
	}
	line, err := daemon.AwaitLine(time.Minute, "")
	server, ready := strings.CutPrefix(line, "ready ")
	if !ready {
		t.Fatalf("got %q, %v, want the ready line", line, err)
	}
	return server, end
}
