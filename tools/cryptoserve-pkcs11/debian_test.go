//go:build clients

package main

import (
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/appliance/test/programs"
)

// debianRelease is a Debian suite and the packages that the tests need from it.
type debianRelease struct{ suite, packages string }

var (
	debian12 = debianRelease{"bookworm", "opendnssec-enforcer-sqlite3,opendnssec-signer,bind9-utils"}
	debian13 = debianRelease{"trixie", "openssl,pkcs11-provider,haproxy,bind9-utils,knot,ldnsutils,openvpn," +
		"strongswan-pki,libstrongswan-standard-plugins,libstrongswan-extra-plugins"}
)

// unpack returns a root file system with the packages. It runs no maintainer script. Delete .cache/pkcs11 to get newer
// versions.
func (r debianRelease) unpack(t *testing.T) string {
	t.Helper()
	packages := "base-files,bash,coreutils,dash,sed," + r.packages
	cache := must(filepath.Abs("../../.cache/pkcs11"))
	root := fmt.Sprintf("%s/%s-%.4x", cache, r.suite, sha256.Sum256([]byte(packages)))
	if _, err := os.Stat(root); err == nil {
		return root
	}

	partial := root + ".new"
	noError(t, os.MkdirAll(cache, 0o755))
	noError(t, os.RemoveAll(partial))
	_, err := run("mmdebstrap", "--variant=extract", "--include="+packages, r.suite, partial)
	noError(t, err)

	noError(t, os.Rename(partial, root))
	return root
}

// debianHost is a host whose directory is a root file system, so programs run with their own libraries and default
// paths. It resolves no names through DNS.
type debianHost struct{ *host }

func newDebianHost(t *testing.T, n *node, release debianRelease) debianHost {
	t.Helper()
	h := debianHost{newHost(t, n)}
	_, err := run("cp", "-a", release.unpack(t)+"/.", h.dir)
	noError(t, err)

	h.write("etc/passwd", "root:x:0:0::/:\nhaproxy:x:99:99::/:\n")
	h.write("etc/group", "root:x:0:\nhaproxy:x:99:\n")
	h.write("etc/nsswitch.conf", "hosts: files\n")
	h.run(`install -D ` + libraryName + ` "$MODULE"
install -D -t /usr/libexec/cryptoserve ` + helperName + `
mkdir /etc/cryptoserve
ln pkcs11.yaml ca.pem pkcs11.pin /etc/cryptoserve`)
	return h
}

// recipe is like block, but keeps the page's paths.
func (h debianHost) recipe(text string, placeholders ...string) string {
	h.t.Helper()
	return strings.ReplaceAll(h.block(text, append(placeholders, "/usr/", "/usr/")...), h.dir, "")
}

// start runs a script in the root file system, with the page's variables. Its PID namespace ends all its processes
// when the script or the test ends.
func (h debianHost) start(script string) *programs.Process {
	h.t.Helper()
	// The last line keeps the shell as process 1.
	cmd := exec.Command("unshare", "--pid", "--kill-child", "--mount-proc", "--root", h.dir,
		"bash", "-euc", h.recipe("MODULE=")+script+"\nexit")
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/bin"}
	// Without a terminal, programs read a PIN from standard input.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}

	p := programs.StartUntilCleanup(h.t, cmd, syscall.SIGKILL)
	h.t.Cleanup(func() {
		if h.t.Failed() && !p.Exited() {
			h.t.Logf("%s\n%s", script, p.Output)
		}
	})
	return p
}

// run is like start for a script that must succeed.
func (h debianHost) run(script string) {
	h.t.Helper()
	p := h.start(script)
	noError(h.t, p.Await(patience, p.Exited))
	if err := p.Wait(); err != nil {
		h.t.Fatalf("%s\n%v\n%s", script, err, p.Output)
	}
}

// awaitOutput waits until a program has printed a text n times.
func (h debianHost) awaitOutput(p *programs.Process, text string, n int) {
	h.t.Helper()
	noError(h.t, p.Await(patience, func() bool { return strings.Count(p.Output.String(), text) >= n }))
}

// dial connects to a program's control socket, once it listens.
func (h debianHost) dial(p *programs.Process, socket string) (conn net.Conn) {
	h.t.Helper()
	noError(h.t, p.Await(patience, func() bool {
		var err error
		conn, err = net.Dial("unix", h.path(socket))
		return err == nil
	}))

	h.t.Cleanup(func() { _ = conn.Close() })
	noError(h.t, conn.SetDeadline(time.Now().Add(patience)))
	return conn
}
