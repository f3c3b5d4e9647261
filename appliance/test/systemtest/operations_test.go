package systemtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/appliance/test/doctest"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/tools/dev/testenv"
)

// codeBlocks returns the blocks of code in a section of a page in docs, each a list of lines.
func codeBlocks(t *testing.T, page, section string) (blocks [][]string) {
	t.Helper()
	raw, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	_, text, found := strings.Cut(string(raw), "\n## "+section+"\n")
	if !found {
		t.Fatalf("%s has no section %q", page, section)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	var block []string
	for line := range strings.Lines(text + "\n") {
		if code, indented := strings.CutPrefix(strings.TrimRight(line, "\n"), "    "); indented {
			block = append(block, code)
		} else if block != nil {
			blocks, block = append(blocks, block), nil
		}
	}
	return blocks
}

// threeHosts runs the blocks of start/setup.md in a shell. All three hosts are directories and ports on this one.
type threeHosts struct {
	t      *testing.T
	nodes  []*freshHost
	port   int
	share  string
	blanks []string // pairs of a placeholder and what the reader fills in
}

// shell returns a block as a user runs it on a host. Owners work in the directory that init wrote.
func (m *threeHosts) shell(node int, user string, block ...string) *exec.Cmd {
	f, first := m.nodes[node], m.nodes[0]
	address := func(offset int) string { return fmt.Sprintf("127.0.0.1:%d", m.port+offset) }
	script := strings.NewReplacer(append([]string{
		"keys.example.com:8443", address(0), "keys.example.com", address(0), "ldap.example.com", "127.0.0.1:1",
		"node-2.example.com", fmt.Sprintf("node-%d.invalid", node+1), "example.com", "invalid",
		"0.0.0.0:5696\"}", "127.0.0.1:0\"}\n  metrics: {listen: \"127.0.0.1:0\"}", "/root", f.dir, "/mnt/backups", m.share,
	}, m.blanks...)...).Replace(doctest.WithSoftHSM(strings.Join(block, "\n")))
	c := exec.Command("sh", "-ec", script)
	if c.Dir = f.dir; user != "root" {
		c.Dir = first.dir + "/setup"
	}
	c.Env = append(os.Environ(), "PATH="+filepath.Dir(f.cli)+":"+os.Getenv("PATH"),
		"CRYPTOSERVE_HOME="+filepath.Join(f.home, user), "CRYPTOSERVE_SETUP="+f.dir+"/data/setup.json")
	return c
}

func (m *threeHosts) run(node int, user string, block ...string) string {
	m.t.Helper()
	out, err := m.shell(node, user, block...).CombinedOutput()
	if err != nil {
		m.t.Fatalf("%s: %v\n%s", strings.Join(block, "\n"), err, out)
	}
	return string(out)
}

// join runs the blocks that join and approve a node.
func (m *threeHosts) join(node int, code string, join, approve []string) {
	m.t.Helper()
	m.blanks = []string{"CODE", code}
	joining, err := programs.Start(m.shell(node, "root", join...))
	noError(m.t, err)
	printed := joining.Output
	waitFor(m.t, "the fingerprint", func() bool { return strings.Count(printed.String(), "\n") >= 2 }) // after the time
	found := regexp.MustCompile(`approve (join_\w+) '([0-9a-f ]+)'`).FindStringSubmatch(printed.String())
	if found == nil {
		m.t.Fatalf("join printed\n%s", printed)
	}
	m.blanks = []string{"JOIN", found[1], "FINGERPRINT", found[2]}
	m.run(0, "bob", approve...)
	if err := joining.Wait(); err != nil {
		m.t.Fatalf("join: %v\n%s", err, printed)
	}
}

// TestFromNothingToThreeNodes follows start/setup.md, and then seals the whole cluster.
func TestFromNothingToThreeNodes(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	const (
		describe = iota
		initialize
		distribute
		loginAlice
		loginBob
		passwd
		invite
		join
		approve
		_ // Prometheus
		encrypt
		cleanUp
		blockCount
	)
	blocks := codeBlocks(t, "start/setup.md", "Three-node setup")
	if len(blocks) != blockCount {
		t.Fatalf("%d blocks", len(blocks))
	}
	m := &threeHosts{t: t, port: freePorts(t), share: t.TempDir()}
	cli := cliPath(t)
	var daemons []*daemon
	var lines []<-chan string
	for i := range 3 {
		dir := t.TempDir()
		f := &freshHost{t: t, cli: cli, dir: dir, config: filepath.Join(dir, "config.yaml"), home: filepath.Join(dir, "home")}
		m.nodes = append(m.nodes, f)
		f.write(f.config, fmt.Sprintf("version: 1\ndata_dir: %s/data\nlisten: 127.0.0.1:%d\n"+
			"cluster: {listen: \"127.0.0.1:%d\"}\n", dir, m.port+2*i, m.port+2*i+1))
		d, out := f.serve("unprovisioned")
		daemons, lines = append(daemons, d), append(lines, out)
	}
	m.run(0, "root", blocks[describe]...)
	m.run(0, "root", blocks[initialize]...)
	m.run(0, "alice", blocks[loginAlice]...)
	m.run(0, "bob", blocks[loginBob]...)
	for _, user := range []string{"alice", "bob"} {
		m.run(0, user, "echo a new long password | "+blocks[passwd][0]+" --current-file password-"+user+".txt --password-file -")
	}
	codes := regexp.MustCompile(`csj1_\S+`).FindAllString(m.run(0, "alice", blocks[invite]...), -1)
	if len(codes) != 2 {
		t.Fatalf("got %d invitations", len(codes))
	}
	for i, code := range codes {
		m.join(i+1, code, blocks[join], blocks[approve])
	}
	verify := codeBlocks(t, "start/setup.md", "Verify the cluster")
	waitFor(t, "three nodes of which one can fail", func() bool {
		out, err := m.shell(0, "alice", verify[0]...).CombinedOutput()
		return err == nil && strings.Contains(string(out), "1 of 3 nodes can fail")
	})
	m.blanks = []string{"BACKUP", regexp.MustCompile(`backup_[\w-]+`).FindString(m.run(0, "alice", verify[1]...))}
	m.run(0, "alice", verify[2]...)
	m.blanks = []string{"/etc/hostname", "record.txt"}
	m.run(0, "alice", append(blocks[encrypt], "rm app_shop_*.json")...)

	m.blanks = []string{"/media/usb", t.TempDir(), "scp ", ": ", "umount ", ": ", "mount ", ": "} // the drive is a directory
	m.run(0, "root", blocks[distribute]...)
	m.run(0, "root", blocks[cleanUp]...)
	if left := m.run(0, "root", "ls /root/setup"); left != "ca.pem\nprometheus\nrecord.txt\n" {
		t.Errorf("the setup directory still holds\n%s", left)
	}
	for i, d := range daemons {
		m.nodes[i].awaitState(d, lines[i], "ready")
	}

	m.run(0, "alice", "cryptoserve seal --all --yes")
	for i, d := range daemons {
		m.nodes[i].awaitState(d, lines[i], "sealed")
	}
	for i := range daemons {
		c := exec.Command(cli, "unseal", "--setup", m.nodes[i].dir+"/data/setup.json", "--timeout", "1s") // the first waits for a second one
		if out, err := c.CombinedOutput(); err != nil && c.ProcessState.ExitCode() != 4 {
			t.Fatalf("unseal: %v\n%s", err, out)
		}
	}
	for i, d := range daemons {
		m.nodes[i].awaitState(d, lines[i], "ready")
	}
	for _, d := range daemons {
		d.stop()
	}
}
