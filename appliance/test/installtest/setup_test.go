//go:build e2e

package installtest

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	serviceName  = "keys.example.com"
	ldapPassword = "service-password" // as in ldapServer
	// maxSetupCommands limits the commands that lead from installed packages to an application that encrypts.
	maxSetupCommands = 20
	// drive stands for the removable drive in a mount command. Its files stay visible to the test after umount.
	drive = "--bind /media/usb"
)

// procedure runs the code blocks of a section of the manual, and counts what the operators type.
type procedure struct {
	*site
	unused          []string // the blocks that have not run
	commands, files int
}

var (
	hereDocument = regexp.MustCompile(`(?ms)<<'?EOF'?$.*?^EOF$`)
	separators   = regexp.MustCompile(`[\n;|&]+|\$\(`)
)

// step returns the block that contains text, with its placeholders replaced, and counts it. Each command of a pipeline
// or a list counts, and so does the one that writes a file.
func (p *procedure) step(text string, placeholders ...string) string {
	p.t.Helper()
	block := p.block(setupPage, text)
	p.unused = slices.DeleteFunc(p.unused, func(b string) bool { return b == block })
	p.files += len(hereDocument.FindAllString(block, -1))
	p.commands += len(separators.Split(strings.TrimSpace(hereDocument.ReplaceAllString(block, "")), -1))
	return strings.NewReplacer(placeholders...).Replace(block)
}

// setUp follows "Three-node setup". Nothing else configures the nodes or Prometheus.
func (s *site) setUp() {
	s.provideInfrastructure()
	p := &procedure{site: s, unused: codeBlocks(s.t, setupPage, "Three-node setup")}
	first := s.nodes[0]
	first.run(p.step("cat >/root/cluster.yaml", "LDAP_PASSWORD", ldapPassword))
	initialize := p.step("cryptoserve init")
	first.rejectBadSetups(initialize)
	first.run(initialize)
	first.run("mount " + drive + " /media/usb\n" + p.step("scp "))
	for _, user := range owners {
		home, initial := "/home/"+user+"/", "password-"+user+".txt"
		s.secrets.add(s.desk, home+initial)
		s.desk.write(user, home+"password", rand.Text()) // stands for the terminal
		s.secrets.add(s.desk, home+"password")
		s.desk.run(asUser(user, p.step("login --user "+user)+
			p.step("cryptoserve passwd", "\n", " --current-file "+initial+" --password-file password")))
	}
	invited := s.alice(p.step("cluster invite"))
	codes, printed := invitationCode.FindAllString(invited, -1), s.match(`(cryptoserve join .*\n)`, invited)
	for i, m := range s.nodes[1:] {
		join := strings.NewReplacer("NAME", m.fqdn(), "MODULE", "softhsm", " --method METHOD", "").Replace(printed)
		documented := p.step("cryptoserve join CODE", "node-2", m.name)
		if join != documented {
			s.t.Errorf("the invitation leads to %q, but the manual has %q", join, documented)
		}
		s.join(m, strings.Replace(join, "CODE", codes[i], 1), p.step("cluster approve"))
	}
	s.desk.run(p.step("install.sh"))
	s.alice(p.step("app create shop"))
	untilEncryption := p.commands
	first.eraseSecrets(p.step("shred", "DEVICE", drive))

	s.t.Logf("setup took %d commands, %d of them up to the first encryption, and %d file", p.commands, untilEncryption, p.files)
	if len(p.unused) > 0 || untilEncryption > maxSetupCommands || p.files != 1 {
		s.t.Errorf("%d commands and %d files, and these blocks did not run: %q", untilEncryption, p.files, p.unused)
	}
	if claimed := s.match(`One file and (\d+) commands`, pageText(s.t, setupPage)); claimed != fmt.Sprint(untilEncryption) {
		s.t.Errorf("the manual claims %s commands, but has %d", claimed, untilEncryption)
	}
	s.checkSetUp()
}

// eraseSecrets runs the manual's last step. While a share on the drive is damaged, it must keep the originals.
func (m *host) eraseSecrets(script string) {
	m.run("truncate --size 0 /media/usb/share-2.txt\nif " + script + "then exit 1; fi")
	m.run("cp /root/setup/share-2.txt /media/usb/; umount /media/usb")

	m.run(script + "test ! -e /root/setup/share-2.txt")
}

// provideInfrastructure creates what the manual expects of the site: DNS names, the share, a directory, a Prometheus
// server, and accounts that root on node-1 can copy files to. The workstation runs all of these servers.
func (s *site) provideInfrastructure() {
	first := s.nodes[0]
	s.parallel(append(s.nodes, s.desk), func(m *host) {
		for _, node := range s.nodes {
			m.resolve(node.fqdn(), node)
		}
		m.resolve(serviceName, first)
		install := noninteractive + "apt-get install --yes --no-install-recommends "
		if m == s.desk {
			m.run(install + "slapd openssh-server prometheus; mkdir -p /etc/cryptoserve")
			m.run(corporateCA + "LDAP_NAME=DNS:ldap.example.com LDAP_URL=ldaps:///\n" + ldapServer)
			return
		}
		m.mountShare()
		if m == first {
			m.run(install + "openssh-client; mkdir -p /media/usb /root/.ssh; ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519")
		}
	})
	s.parallel(s.nodes, s.reachDirectory)
	first.resolve(s.desk.fqdn(), s.desk)
	first.resolve("monitor.example.com", s.desk)
	first.write("root", "/root/.ssh/known_hosts", "* "+s.desk.read("/etc/ssh/ssh_host_ed25519_key.pub"))
	s.desk.run("useradd --create-home alice; useradd --create-home bob")
	for _, user := range append(owners, "root") {
		s.desk.run(asUser(user, "mkdir -p .ssh; echo '"+first.read("/root/.ssh/id_ed25519.pub")+"' >.ssh/authorized_keys"))
	}
}

// reachDirectory lets a host resolve the directory and trust its CA.
func (s *site) reachDirectory(m *host) {
	m.resolve("ldap.example.com", s.desk)
	m.write("root", "/etc/ssl/certs/company-ca.pem", s.desk.read("/root/corp/company-ca.pem"))
	m.run("chmod 644 /etc/ssl/certs/company-ca.pem")
}

// rejectBadSetups runs init with mistakes in its file. Each error must name the mistake, and leave the host as it was.
func (m *host) rejectBadSetups(initialize string) {
	for edit, want := range map[string]string{
		"s,ldaps:,https:,":           "cluster_settings.sign_in.providers",
		"s,/mnt/backups,/mnt/typo,":  "/mnt/typo does not exist",
		"s,/mnt/backups,/usr/share,": "host.backup_dir",
	} {
		m.requireOutput("sed '"+edit+"' /root/cluster.yaml >/root/bad.yaml\nif "+
			strings.Replace(initialize, "cluster.yaml", "bad.yaml", 1)+"then exit 1; fi; shred --remove /root/bad.yaml", want)
		m.run(`test -z "$(find /root/setup /etc/systemd/system/cryptoserve.service.d -type f)"
test "$(stat -c %U /mnt/backups /usr/share | uniq)" = root`)
	}
}

var invitationCode = regexp.MustCompile(`csj1_\S+`)

// join runs a join command on a host, and has the second owner approve it.
func (s *site) join(m *host, join, approve string) {
	m.run("rm -f /root/join.log; (set +e; (set -e; " + join + "); echo exit status $?) >/root/join.log 2>&1 &")
	printed := m.await("grep -q 'cluster approve\\|^exit status' /root/join.log; cat /root/join.log")
	s.desk.run(asUser("bob", strings.NewReplacer(
		"JOIN", s.match(`cluster approve (\S+)`, printed),
		"FINGERPRINT", s.match(`cluster approve \S+ '?([^'\n]+)`, printed)).Replace(approve)))
	m.await("grep '^exit status' /root/join.log")
	m.requireOutput("cat /root/join.log", "exit status 0")
}

// checkSetUp verifies the hosts after setup, and registers their secrets.
func (s *site) checkSetUp() {
	first := s.nodes[0]
	s.awaitHealthy()
	first.run("ls /mnt/backups/*.csbackup; test ! -e " + dataDir + "/force-new.credential")
	for _, name := range strings.Fields(first.run("cd /media/usb; ls share-*.txt " + credentialFile)) {
		s.keep(name, s.secrets.add(first, "/media/usb/"+name))
	}
	s.secrets.add(s.desk, "/etc/prometheus/cryptoserve/token")
	s.secrets[ldapPassword] = []string{s.desk.diskPath("/root/corp/db/data.mdb")}
	for _, m := range s.nodes {
		s.secrets.addPINs(m)
		m.verifyUnit()
		// The service account runs the package's unmodified binary.
		m.run(`systemctl is-enabled cryptoserve; pid=$(systemctl show --property MainPID --value cryptoserve)
test "$(stat -c %U /proc/$pid)" = cryptoserve
dpkg-deb --fsys-tarfile /srv/cryptoserve/cryptoserve_*.deb | tar -xO ./usr/bin/cryptoserved | cmp - /proc/$pid/exe`)
	}
}

// checkMonitoring requires Prometheus to scrape every node and to have the alert rules. It then removes Prometheus,
// whose binaries would slow down the search for secrets.
func (s *site) checkMonitoring() {
	const api = "curl -fsS http://127.0.0.1:9090/api/v1/"
	s.desk.await(api + `query --data-urlencode 'query=count(cryptoserve_hsm_up{job="cryptoserve"} == 1)' | grep ',"3"]'`)
	s.desk.run(api + "rules | grep -q CryptoServe; " + api + `targets | grep -q '"job":"prometheus"'`)
	s.desk.run("dpkg --remove prometheus")
}
