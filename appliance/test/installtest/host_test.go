//go:build e2e

package installtest

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

var (
	packages = flag.String("packages", "", "the directory of the packages and their apt repository, from make deb")
	debian   = flag.String("debian", "bookworm", "the code name of the Debian release on the hosts")
)

// basePackages are the Debian packages preinstalled on the hosts; cachedPackages lists those that apt can install offline.
const (
	basePackages   = "procps iproute2 curl ca-certificates"
	cachedPackages = "softhsm2 rpm gpg gpg-agent dnf haproxy slapd openssh-server prometheus p11-kit"
	treeRevision   = "8" // increment when the package lists change
)

// system describes the root file system of a lab's hosts, which is cached under its name.
type system struct {
	name, suite       string
	installed, cached string // lists of Debian packages
}

// lab manages the hosts of a test.
type lab struct {
	t     *testing.T
	root  string // the base Debian root file system
	state string // an in-memory file system for each host's changes
}

// newLab builds the Debian root file system if it is not cached, and stops the hosts when the test ends.
func newLab(t *testing.T) *lab {
	t.Helper()
	return newLabWith(t, system{*debian + "-" + treeRevision, *debian, basePackages, cachedPackages})
}

func newLabWith(t *testing.T, s system) *lab {
	t.Helper()
	requirePackages(t)
	testenv.Require(t, errors.Join(testenv.CanMount(), testenv.CanManageNetworks()))
	cache, err := filepath.Abs("../../../.cache/installtest")
	if err != nil {
		t.Fatal(err)
	}
	l := &lab{t: t, root: filepath.Join(cache, s.name), state: t.TempDir()}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "installtest", l.state).CombinedOutput(); err != nil {
		t.Fatalf("mount: %v: %s", err, out)
	}
	t.Cleanup(func() {
		l.boot("clean")
		if out, err := exec.Command("umount", l.state).CombinedOutput(); err != nil {
			t.Errorf("umount: %v: %s", err, out)
		}
	})
	rootfsMutex.Lock()
	defer rootfsMutex.Unlock()
	build := l.command(t.Context(), append([]string{"make", l.root}, strings.Fields(s.installed)...)...)
	build.Env = append(build.Env, "SUITE="+s.suite, "LATER="+s.cached)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", l.root, err, out)
	}
	return l
}

// rootfsMutex keeps parallel tests from building the same root file system.
var rootfsMutex sync.Mutex

// command returns an invocation of boot.sh, which documents its own subcommands.
func (l *lab) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "testdata/boot.sh", args...)
	cmd.Env = append(os.Environ(), "BOOT_STATE="+l.state)
	return cmd
}

func (l *lab) boot(args ...string) {
	l.t.Helper()
	if out, err := l.command(context.Background(), args...).CombinedOutput(); err != nil {
		l.t.Fatalf("boot.sh %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// host is a Debian container with systemd.
type host struct {
	*lab
	name, address string
	output        bytes.Buffer // everything that its scripts printed
}

// start boots a fresh host with the packages in /srv/cryptoserve.
func (l *lab) start(name, address string) *host {
	l.t.Helper()
	m := &host{lab: l, name: name, address: address}
	if out, err := l.command(context.Background(), "start", l.root, name, address).CombinedOutput(); err != nil {
		console, _ := os.ReadFile(filepath.Join(l.state, "nodes", name, "console.log"))
		l.t.Fatalf("boot %s (testdata/boot.sh lists the requirements): %v: %s\n%s", name, err, out, console)
	}
	l.t.Cleanup(func() {
		if l.t.Failed() {
			journal := []string{"exec", name, "journalctl", "--unit=cryptoserve", "--output=cat", "--lines=30"}
			out, _ := l.command(context.Background(), journal...).CombinedOutput()
			l.t.Logf("journal of %s:\n%s", name, out)
		}
	})
	m.copyPackages()
	return m
}

func (m *host) copyPackages() {
	m.t.Helper()
	archive := []string{"-c", "-C", *packages, "Packages", "Packages.gz", "Release", "InRelease"}
	archive = append(archive, "cryptoserve-archive-keyring.gpg", "cryptoserve-signing-key.asc", "repodata", repositoryScript)
	for _, file := range nativePackages(m.t) {
		archive = append(archive, filepath.Base(file))
	}
	content, err := exec.Command("tar", archive...).Output()
	if err != nil {
		m.t.Fatal(err)
	}
	cmd := m.command(m.t.Context(), "exec", m.name, "sh", "-ec", "mkdir -p /srv/cryptoserve; tar -x --no-same-owner -C /srv/cryptoserve")
	cmd.Stdin = bytes.NewReader(content)
	if out, err := cmd.CombinedOutput(); err != nil {
		m.t.Fatalf("%s: copy the packages: %v\n%s", m.name, err, out)
	}
}

// scriptTimeout is much longer than any script takes. It only keeps a test from hanging.
const scriptTimeout = 5 * time.Minute

// try runs a script as root on the host and returns its output.
func (m *host) try(script string) (string, error) {
	m.t.Helper()
	return m.tryWithInput(script, "")
}

// tryWithInput is try with text on standard input.
func (m *host) tryWithInput(script, input string) (string, error) {
	m.t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(m.t.Context(), scriptTimeout)
	defer cancel()
	cmd := m.command(ctx, "exec", m.name, "sh", "-ec", script)
	cmd.WaitDelay = time.Second // what the script started may go on, and hold its output open
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	m.output.Write(out)
	first := "" // the first line that does something
	for line := range strings.Lines(script) {
		if first = strings.TrimSpace(line); first != "" && !strings.HasPrefix(first, "export ") {
			break
		}
	}
	m.t.Logf("%s %5.1f s  %s", m.name, time.Since(began).Seconds(), first)
	return string(out), err
}

// run is like try but fails the test on error.
func (m *host) run(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	if err != nil {
		m.t.Fatalf("%s: %s\n%v\n%s", m.name, script, err, out)
	}
	return out
}

// requireOutput requires each of the words in the output of a script.
func (m *host) requireOutput(script string, words ...string) string {
	m.t.Helper()
	out := m.run(script)
	for _, word := range words {
		if !strings.Contains(out, word) {
			m.t.Fatalf("%s: %s\nlacks %q:\n%s", m.name, script, word, out)
		}
	}
	return out
}
