//go:build compat

package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"cryptoserve/appliance/test/programs"
)

// currentDir holds the binaries of the working tree, which all tests share.
var currentDir string

func TestMain(m *testing.M) {
	var err error
	if currentDir, err = os.MkdirTemp("", "current"); err != nil {
		log.Fatal(err)
	}
	m.Run()
	if err := os.RemoveAll(currentDir); err != nil {
		log.Fatal(err)
	}
}

var buildOnce = sync.OnceValue(func() error {
	_, daemonErr := programs.Build(currentDir, programs.Daemon)
	_, cliErr := programs.Build(currentDir, programs.CLI)
	return errors.Join(daemonErr, cliErr)
})

// buildCurrent returns the daemon and the CLI of the working tree.
func buildCurrent(t *testing.T) (daemon, cli string) {
	t.Helper()
	if err := buildOnce(); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(currentDir, "cryptoserved"), filepath.Join(currentDir, "cryptoserve")
}

// start runs a daemon until it is stopped or the test ends.
func start(t *testing.T, daemon string, args ...string) *daemonProcess {
	t.Helper()
	n, err := Recorder{Daemon: daemon}.start(t.Context(), args...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Wait() }) // t.Context has killed it
	return n
}

// serve runs a daemon until the test ends and returns its URL.
func serve(t *testing.T, daemon string, args ...string) string {
	t.Helper()
	return start(t, daemon, args...).url
}

// user runs programs with a credential directory of its own.
type user struct {
	t    *testing.T
	home string
}

func newUser(t *testing.T) user {
	return user{t, filepath.Join(t.TempDir(), "home")}
}

// run returns the trimmed standard output of a program that must succeed.
func (u user) run(stdin string, args ...string) string {
	u.t.Helper()
	return u.expect(0, stdin, args...)
}

// expect is like run for a program that must end with the given exit code.
func (u user) expect(code int, stdin string, args ...string) string {
	u.t.Helper()
	got, out, stderr := u.try(stdin, args...)
	if got != code {
		u.t.Fatalf("%v: exit code %d\n%s\n%s", args, got, out, stderr)
	}
	return out
}

// try returns the exit code and the trimmed output of a program.
func (u user) try(stdin string, args ...string) (code int, stdout, stderr string) {
	u.t.Helper()
	c := exec.CommandContext(u.t.Context(), args[0], args[1:]...)
	var messages bytes.Buffer
	c.Env = []string{"PATH=" + os.Getenv("PATH"), "CRYPTOSERVE_HOME=" + u.home}
	c.Stdin, c.Stderr = strings.NewReader(stdin), &messages
	out, err := c.Output()
	if c.ProcessState == nil {
		u.t.Fatalf("%v: got %v, want the process to start", args, err)
	}
	return c.ProcessState.ExitCode(), strings.TrimSpace(string(out)), messages.String()
}

func (u user) login(cli, url, dir, name string) {
	u.t.Helper()
	u.run(password, cli, "login", "--server", url, "--ca", filepath.Join(dir, "ca.pem"), "--user", name, "--password-stdin")
}

// eachRelease runs a subtest for each released version from the given one on.
func eachRelease(t *testing.T, from string, test func(t *testing.T, version string)) {
	for _, v := range versionsFrom(from) {
		t.Run(v, func(t *testing.T) { test(t, v) })
	}
}

// released returns the path of a part of the previous release: its Source, Daemon or CLI.
func released(t *testing.T, part func(context.Context) (string, error)) string {
	t.Helper()
	path, err := part(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// accessToken returns the access token in a credential file or in the JSON output of the CLI.
func accessToken(t *testing.T, text string) string {
	t.Helper()
	var issued struct {
		Token string `json:"access_token"`
	}
	if err := json.Unmarshal([]byte(text), &issued); err != nil {
		t.Fatal(err)
	}
	return issued.Token
}
