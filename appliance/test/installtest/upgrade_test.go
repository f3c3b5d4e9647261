//go:build e2e

package installtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/engine/record/command"
)

const upgradesPage = "operate/upgrades.md"

// releasedPackage identifies the packages of a release.
type releasedPackage struct {
	commit string
	// program is the version that the binaries report, and version that of the packages.
	program, version string
}

var (
	previousRelease = releasedPackage{"c7a691a28", "1.6.0", "1.6.0"}
	// unnumberedRelease is 1.2.0. Its packages owned config.yaml, which an upgrade must keep.
	unnumberedRelease = releasedPackage{"a78d2a43", "a78d2a43", unnumberedVersion}
)

// buildRelease returns the directory with the packages of a release, which it builds once.
func (l *lab) buildRelease(r releasedPackage) string {
	l.t.Helper()
	dir := filepath.Join(filepath.Dir(l.root), "release-"+r.commit)
	build := exec.CommandContext(l.t.Context(), "../../../tools/package/released.sh", r.commit, r.program, dir)
	if out, err := build.CombinedOutput(); err != nil {
		l.t.Fatalf("build %s, which must be in the git history: %v\n%s", r.commit, err, out)
	}
	return dir
}

// copyPackage copies a package to the host.
func (m *host) copyPackage(file, to string) {
	m.t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		m.t.Fatal(err)
	}
	m.write("root", to, string(content))
}

// TestPreviousRelease upgrades three nodes with edited configuration files from the package of the previous release,
// without a terminal and while clients encrypt. It then recovers from the archive that the upgrade steps describe.
func TestPreviousRelease(t *testing.T) {
	t.Parallel()
	c := &cluster{lab: newLab(t)}
	previous := c.buildRelease(previousRelease)
	c.startHosts("10.78.5.")
	c.parallel(c.nodes, func(m *host) {
		m.copyPackage(filepath.Join(previous, "cryptoserve_"+previousRelease.version+"-1_amd64.deb"), "/srv/previous.deb")
		m.run(noninteractive + "apt-get install --yes /srv/previous.deb")
	})
	l := c.form()
	first := c.nodes[0]
	first.run(client + "echo kept for good | cryptoserve encrypt --context user-pii >/root/sealed")
	first.run("cd /root\n" + c.block(upgradesPage, "tar ") + "\nsystemctl start cryptoserve")
	c.awaitHealthy()

	l.underLoad("the upgrade", func() {
		repository, _, _ := strings.Cut(manual(t, "From the repository"), "apt-get install")
		for _, m := range c.nodes {
			m.run("cp " + configFile + " /root/edited.yaml\n" + repository)
			m.requireOutput(noninteractive+"apt-get upgrade --yes", "still running the previous version")
			m.run("cmp " + configFile + ` /root/edited.yaml; test -z "$(dpkg --audit)"`)
		}
		first.run(as("alice") + "cryptoserve upgrade --all")
		c.awaitHealthy()
	})
	members := first.run(as("bob") + "cryptoserve cluster status --output json")
	if strings.Count(members, fmt.Sprintf(`"program": %q`, version(t))) != len(c.nodes) {
		t.Errorf("not every node runs %s:\n%s", version(t), members)
	}

	newest := fmt.Sprint(command.LatestVersion())
	l.underLoad("the finalization", func() {
		first.requireOutput(as("alice")+"cryptoserve cluster finalise "+newest, "version "+newest)
		c.awaitHealthy()
	})
	first.requireOutput(as("alice")+"cryptoserve cluster digest", "equal")
	l.decryptAll()

	c.parallel(c.nodes, func(m *host) { m.run("systemctl stop cryptoserve") })
	first.run("cd /root; mv " + dataDir + "/force-new.credential .; rm -r " + dataDir + "\n" +
		"tar -x -C / -f cryptoserve-node.tar\n" + movePINs + "cp " + configFile + " edited.yaml\n" +
		c.line("runbooks/quorum-loss.md", "force-new", "FILE", configFile, "CREDENTIAL", "force-new.credential") +
		"\nsystemctl start cryptoserve")
	first.requireOutput(client+"cryptoserve decrypt --context user-pii /root/sealed", "kept for good")
	first.run("apt-get remove --yes cryptoserve; cmp " + configFile + " /root/edited.yaml")
	first.run("apt-get purge --yes cryptoserve; test ! -e " + configFile + "; test -s " + dataDir + "/node.json")
}

// TestPreviousReleaseRPM upgrades from the rpm of 1.2.0, in which config.yaml was a %config file.
func TestPreviousReleaseRPM(t *testing.T) {
	l := newLab(t)
	previous := filepath.Join(l.buildRelease(unnumberedRelease), "cryptoserve-"+unnumberedVersion+"-1.x86_64.rpm")
	m := l.start("r2", "10.78.6.1")
	m.copyPackage(previous, "/srv/previous.rpm")
	m.run(noninteractive + "apt-get install --yes rpm; " + rpm + "--install /srv/previous.rpm")
	m.run("echo '# edited' >>" + configFile + "; cp " + configFile + " /root/edited.yaml")
	m.run(rpm + "--upgrade /srv/cryptoserve/cryptoserve-[0-9]*.rpm; cmp " + configFile + " /root/edited.yaml")
	m.run(rpm + "--erase cryptoserve; cmp " + configFile + ".rpmsave /root/edited.yaml")
}
