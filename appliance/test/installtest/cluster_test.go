//go:build e2e

package installtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"cryptoserve/appliance/test/programs"
)

// cluster is a set of hosts, each running one node.
type cluster struct {
	*lab
	nodes []*host
}

// TestCluster installs three hosts, kills one, and upgrades all of them while clients encrypt. Every ciphertext must
// decrypt afterward.
func TestCluster(t *testing.T) {
	t.Parallel()
	c := &cluster{lab: newLab(t)}
	c.startHosts("10.78.2.")
	c.parallel(c.nodes, func(m *host) { m.run(noninteractive + manual(t, "From the repository")) })
	l, first := c.form(), c.nodes[0]

	l.underLoad("a machine that dies", func() {
		c.boot("kill", "node-3")
		first.run(as("bob") + `timeout 60 sh -c 'until cryptoserve cluster status | grep "2 of 3 nodes are healthy"; do sleep 0.2; done'`)
		c.boot("start", c.root, "node-3", c.nodes[2].address)
		c.awaitHealthy()
	})

	c.upgradeAndRollBack(l, c.buildNewerPackage())

	for _, m := range c.nodes {
		m.run(noninteractive + `cp /etc/cryptoserve/config.yaml /root/config.yaml
apt-get purge --yes cryptoserve
apt-get install --yes cryptoserve
cp /root/config.yaml /etc/cryptoserve/config.yaml
systemctl start cryptoserve`)
		c.awaitHealthy()
	}
	l.decryptAll()
}

// startHosts boots three hosts that know each other's names. network is their address without the last number.
func (c *cluster) startHosts(network string) {
	c.t.Helper()
	for i := range 3 {
		c.nodes = append(c.nodes, c.start(fmt.Sprintf("node-%d", i+1), fmt.Sprint(network, i+1)))
	}
	c.parallel(c.nodes, func(m *host) {
		for _, other := range c.nodes {
			m.run(fmt.Sprintf("grep -q %[1]s /etc/hosts || echo %[2]s %[1]s >>/etc/hosts", other.name, other.address))
		}
	})
}

// form creates a cluster from hosts on which the package is installed, and returns a client of it.
func (c *cluster) form() *load {
	c.t.Helper()
	first := c.nodes[0]
	first.run(begin + firstRun)
	invitation := regexp.MustCompile(`csj1_\S+`)
	code := invitation.FindString(first.run("cat /root/record.txt"))
	for _, m := range c.nodes[1:] {
		m.run(begin)
		approve := m.run(fmt.Sprintf(`cryptoserve join %s --file /root/first-run.yaml >/root/join 2>&1 & joining=$!
until grep -so 'cryptoserve cluster approve .*' /root/join; do kill -0 $joining || { cat /root/join; exit 1; }; sleep 0.1; done`, code))
		first.run(as("bob") + approve)
		m.run("until grep 'is operational\\|is degraded' /root/join; do sleep 0.1; done")
		code = invitation.FindString(first.run(as("alice") + "cryptoserve cluster invite"))
	}
	c.awaitHealthy()
	return c.newLoad(first.run("cat /root/record.txt"), first.run("cat /root/app.token"))
}

// upgradeAndRollBack upgrades the nodes to a newer package and rolls them back while clients encrypt.
func (c *cluster) upgradeAndRollBack(l *load, newer string) {
	c.t.Helper()
	first := c.nodes[0]
	c.installPackage(newer, "cryptoserve upgrade")
	l.underLoad("an upgrade that a power cut stops, and that is called again", func() {
		out := first.run(as("alice") + `cryptoserve upgrade --all >/root/upgrade 2>&1 & upgrade=$!
until grep 'restarting .* -> ' /root/upgrade; do kill -0 $upgrade || { cat /root/upgrade; exit 1; }; sleep 0.1; done
kill -9 $upgrade`)
		for _, m := range c.nodes {
			if strings.Contains(out, m.name) {
				c.boot("kill", m.name)
				c.boot("start", c.root, m.name, m.address)
			}
		}
		first.run(as("alice") + "cryptoserve upgrade --all")
		c.requireVersions(newerVersion)
	})
	c.installPackage("--allow-downgrades cryptoserve="+first.run("apt-cache madison cryptoserve | awk '{ print $3 }'"), "cryptoserve upgrade")
	l.underLoad("the way back, begun on all machines at once", func() {
		var back sync.WaitGroup
		for _, m := range c.nodes {
			back.Go(func() { m.run("cryptoserve upgrade --wait 4m") })
		}
		back.Wait()
		c.requireVersions("")
	})
}

// newerVersion sorts after the version of any real build.
const newerVersion = "99"

// buildNewerPackage repackages the same binary with a higher version and returns the package's path on each host.
func (c *cluster) buildNewerPackage() (path string) {
	c.t.Helper()
	dir := c.t.TempDir()
	if _, err := programs.Build(dir, programs.Daemon, "-ldflags", "-s -w -X cryptoserve/appliance.Version="+newerVersion); err != nil {
		c.t.Fatal(err)
	}
	build := exec.Command("sh", "-ec", `dpkg-deb --raw-extract "$1" tree
mv cryptoserved tree/usr/bin/cryptoserved
sed -i 's/^Version: .*/Version: '$2'-1/' tree/DEBIAN/control
dpkg-deb --build -Zgzip -z1 tree newer.deb`, "sh", filepath.Join(*packages, "cryptoserve_"+version(c.t)+"-1_amd64.deb"), newerVersion)
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		c.t.Fatalf("%v\n%s", err, out)
	}
	for _, m := range c.nodes {
		file, err := os.Open(filepath.Join(dir, "newer.deb"))
		if err != nil {
			c.t.Fatal(err)
		}
		cmd := m.command(c.t.Context(), "exec", m.name, "sh", "-ec", "cat >/srv/newer.deb")
		cmd.Stdin = file
		if err := errors.Join(cmd.Run(), file.Close()); err != nil {
			c.t.Fatal(err)
		}
	}
	return "/srv/newer.deb"
}

// installPackage installs a package on every host. The installation must restart nothing and print the next step.
func (c *cluster) installPackage(what, says string) {
	c.t.Helper()
	for _, m := range c.nodes {
		m.requireOutput(noninteractive+"apt-get install --yes "+strings.TrimSpace(what), says)
	}
}

// requireVersions wants every node to run a version of the program, and what is installed.
func (c *cluster) requireVersions(version string) {
	c.t.Helper()
	c.awaitHealthy()
	var status struct {
		Members []struct{ Program, Installed string }
	}
	if err := json.Unmarshal([]byte(c.nodes[0].run(as("bob")+"cryptoserve cluster status --output json")), &status); err != nil {
		c.t.Fatal(err)
	}
	for _, m := range status.Members {
		if m.Program != m.Installed || (m.Program == newerVersion) != (version == newerVersion) {
			c.t.Errorf("the nodes run and have installed %+v, not %q", status.Members, version)
		}
	}
}

// awaitHealthy waits until the cluster can tolerate the loss of one node.
func (c *cluster) awaitHealthy() {
	c.t.Helper()
	c.nodes[0].run(as("bob") + `timeout 120 sh -c 'until cryptoserve cluster status >/tmp/status 2>&1 && grep "1 of 3" /tmp/status; do sleep 0.2; done' || { cat /tmp/status; exit 1; }`)
}

// underLoad has clients encrypt while something happens, and wants each of them to be served by the second try at the latest.
func (l *load) underLoad(what string, act func()) {
	l.t.Helper()
	ctx, end := context.WithCancel(l.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		l.run(ctx)
	}()
	act()
	end()
	<-done
	l.t.Logf("%s: %d encryptions so far, %d were tried again, at most %d times, %d failed", what, len(l.sealed), l.retried, l.tries, len(l.failed))
	if len(l.failed) > 0 || len(l.sealed) == 0 {
		l.t.Errorf("%s: failed: %v", what, l.failed)
	}
}
