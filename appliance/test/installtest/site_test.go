//go:build e2e

package installtest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

// site is the deployment that the manual describes: three nodes, a backup share and the owners' workstation.
type site struct {
	*lab
	nodes    []*host
	desk     *host // the workstation, which also runs the application
	secrets  secrets
	offSite  map[string]string // the files that survive the site, by name
	followed []string          // the runbooks that the current scenario has followed
	messages []string          // plaintexts; each is encrypted in the file MESSAGE.enc on the workstation
}

var owners = []string{"alice", "bob"}

// newSite follows start/setup.md on fresh hosts, and has an application encrypt a first message.
func newSite(t *testing.T) *site {
	s := &site{lab: newLab(t), secrets: secrets{}, offSite: map[string]string{}}
	hosts := s.install(1, "node-1", "node-2", "node-3", "desk")
	s.nodes, s.desk = hosts[:3:3], hosts[3]
	s.setUp()
	s.alice("cryptoserve app create till --grant user-pii --out-dir apps")
	s.encrypt(s.nodes[0], "after-setup")
	return s
}

// addHost installs a host that has the share and reaches the nodes and the directory. number ends its address.
func (s *site) addHost(number int, name string) *host {
	m := s.install(number, name)[0]
	m.mountShare()
	s.reachDirectory(m)
	m.resolve(m.fqdn(), m)
	s.desk.resolve(m.fqdn(), m)
	for _, node := range s.nodes {
		node.resolve(m.fqdn(), m)
		m.resolve(node.fqdn(), node)
	}
	return m
}

// fqdn returns the host's name in DNS.
func (m *host) fqdn() string { return m.name + ".example.com" }

// parallel calls f for all hosts concurrently and ends the test if a call failed.
func (l *lab) parallel(hosts []*host, f func(*host)) {
	l.t.Helper()
	var calls sync.WaitGroup
	for _, m := range hosts {
		calls.Go(func() { f(m) })
	}
	calls.Wait()
	if l.t.Failed() {
		l.t.FailNow()
	}
}

// install boots a fresh host for each name, with consecutive addresses from first, and follows start/install.md on it.
func (l *lab) install(first int, names ...string) []*host {
	l.t.Helper()
	var hosts []*host
	for i, name := range names {
		hosts = append(hosts, l.start(name, fmt.Sprintf("10.78.4.%d", first+i)))
	}
	l.parallel(hosts, func(m *host) {
		section := "From the repository"
		if m.name == "desk" {
			section = "Workstations"
		}
		m.run(noninteractive + manual(l.t, section))
	})
	return hosts
}

// resolve makes a DNS name point to target on this host.
func (m *host) resolve(name string, target *host) {
	m.t.Helper()
	m.run(fmt.Sprintf("sed -i '/ %[1]s$/d' /etc/hosts; echo %[2]s %[1]s >>/etc/hosts", name, target.address))
}

// mountShare mounts the lab's share where the manual expects it, now and at each boot.
func (m *host) mountShare() {
	m.t.Helper()
	m.run(`echo '/media/share /mnt/backups none bind 0 0' >>/etc/fstab
mkdir /mnt/backups; systemctl daemon-reload; mount /mnt/backups`)
}

// write creates a file that only user can read. The content appears in no command line and no output.
func (m *host) write(user, path, content string) {
	m.t.Helper()
	script := fmt.Sprintf("umask 077; cat >%[1]s; chown %[2]s: %[1]s", path, user)
	if out, err := m.tryWithInput(script, content); err != nil {
		m.t.Fatalf("%s: write %s: %v\n%s", m.name, path, err, out)
	}
}

// asUser returns a script that runs script in the home directory of a Unix account.
func asUser(user, script string) string {
	return fmt.Sprintf("runuser -u %s -- sh -ec 'cd; %s'", user, strings.ReplaceAll(script, "'", `'\''`))
}

// alice runs a script on the workstation as the first owner.
func (s *site) alice(script string) string {
	s.t.Helper()
	return s.desk.run(asUser("alice", script))
}

// query runs a command as the first owner and decodes its JSON output.
func query[T any](s *site, command string) (result T) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.alice(command+" --output json 2>/dev/null")), &result); err != nil {
		s.t.Fatalf("%s: %v", command, err)
	}
	return result
}

// await repeats a script until it succeeds.
func (m *host) await(script string) string {
	m.t.Helper()
	deadline := time.Now().Add(scriptTimeout)
	for {
		out, err := m.try(script)
		if err == nil {
			return out
		}
		if time.Now().After(deadline) {
			m.t.Fatalf("%s: timed out waiting for: %s\n%v\n%s", m.name, script, err, out)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

// awaitReady waits until the node at a DNS name serves requests.
func (s *site) awaitReady(name string) {
	s.t.Helper()
	s.desk.await("curl -fsS --max-time 10 --cacert /home/alice/ca.pem https://" + name + ":8443/health/ready")
}

// awaitHealthy waits until all three nodes vote and serve requests.
func (s *site) awaitHealthy() {
	s.t.Helper()
	for _, m := range s.nodes {
		s.awaitReady(m.fqdn())
	}
	s.desk.await(asUser("alice", s.line(setupPage, "cryptoserve cluster status")+" | grep '1 of 3 nodes can fail'"))
}

// leader returns the current leader.
func (s *site) leader() *host {
	s.t.Helper()
	s.awaitHealthy()
	for _, member := range query[wire.Cluster](s, "cryptoserve cluster status").Members {
		if member.Now != nil && member.Now.Leader {
			return s.nodes[slices.IndexFunc(s.nodes, func(m *host) bool { return m.name == member.Name })]
		}
	}
	return s.leader() // an election is in progress
}

// login logs both owners in at a node.
func (s *site) login(node *host) {
	s.t.Helper()
	for _, user := range owners {
		s.desk.run(asUser(user, s.block(setupPage, "login --user "+user,
			serviceName, node.fqdn(), "password-"+user+".txt", "password")))
	}
}

// asApplication returns a cryptoserve command that uses the application's credential file.
func asApplication(node *host, command string) string {
	return "cryptoserve " + command + " --context user-pii --server https://" + node.fqdn() + ":8443" +
		" --ca ca.pem --token-file apps/app_*.json"
}

// encrypt has the application encrypt a new message, which is a single word.
func (s *site) encrypt(node *host, message string) {
	s.t.Helper()
	s.alice(fmt.Sprintf("echo %[1]s | %[2]s >%[1]s.enc", message, asApplication(node, "encrypt")))
	s.messages = append(s.messages, message)
}

// decrypt requires the application to get each message back from a node.
func (s *site) decrypt(node *host, messages []string) {
	s.t.Helper()
	s.alice(fmt.Sprintf(`for message in %s; do test "$(%s <$message.enc)" = $message; done`,
		strings.Join(messages, " "), asApplication(node, "decrypt")))
}

// backup is a file on the share, and the messages whose keys it holds.
type backup struct {
	id       string
	messages []string
}

func (b backup) file() string { return b.id + ".csbackup" }

// backUp creates a backup on the share, rehearses it and keeps a copy off-site.
func (s *site) backUp() backup {
	s.t.Helper()
	id := query[wire.BackupRun](s, s.line(setupPage, "backup create --target share")).Backup
	report := query[wire.BackupReport](s, s.line(setupPage, "backup rehearse BACKUP", "BACKUP", id))
	if want := version(s.t); report.Manifest.ProgramVersion != want {
		s.t.Errorf("the backup was created by version %q, want the package's %q", report.Manifest.ProgramVersion, want)
	}
	saved := backup{id: id, messages: slices.Clone(s.messages)}
	content, err := os.ReadFile(filepath.Join(s.state, "share", saved.file()))
	if err != nil {
		s.t.Fatal(err)
	}
	s.keep(saved.file(), string(content))
	return saved
}

// match returns the first submatch of pattern in text.
func (l *lab) match(pattern, text string) string {
	l.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		l.t.Fatalf("no match for %s in:\n%s", pattern, text)
	}
	return found[1]
}
