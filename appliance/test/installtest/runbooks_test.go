//go:build e2e

package installtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

// Pages of the manual.
const (
	setupPage  = "start/setup.md"
	backups    = "operate/backups.md"
	operations = "operate/operations.md"
	tlsPage    = "operate/tls.md"
)

const (
	configFile = "/etc/cryptoserve/config.yaml"
	dataDir    = "/var/lib/cryptoserve"
)

var siteLossScenarios = []scenario{
	following((*site).enrollClients),
	following((*site).checkMonitoring),
	following((*site).switchOverAndBack),
	following((*site).reload), // before the first restart
	following((*site).installCorporateCertificate),
	following((*site).restoreInPlace),
	following((*site).undoRestore, "undo-restore"),
	following((*site).loseSite, "planned-shutdown", "migrate-hsm", "site-loss", "all-hsms-lost"),
}

// TestRunbooksSiteLoss operates a site and then rebuilds it from its off-site files. It ends by searching everything
// that the hosts wrote for shares, PINs and passwords.
func TestRunbooksSiteLoss(t *testing.T) {
	t.Parallel()
	runScenarios(t, siteLossScenarios)
}

// loseSite takes backups under two master keys, loses every node, and recovers in three ways.
func (s *site) loseSite() {
	beforeRotation := s.backUp()
	s.rotateMasterKey()
	s.plannedShutdown()
	afterRotation := s.backUp()
	s.maintain(s.nodes[2])
	s.keepHSMCopy(s.nodes[1])
	s.parallel(s.nodes, func(m *host) {
		m.collectDiagnostics()
		m.powerOff()
	})

	fresh := s.install(5, "migrated", "restored", "recovered")
	s.prepare(fresh[0], "hsm: {", "hsm: {profile: minimal, ") // derive-only, like most hardware
	s.recoverWithShares(fresh[0], "migrate-hsm", beforeRotation, 1, 2, 3)
	s.prepare(fresh[1])
	s.restoreWithHSMCopy(fresh[1], afterRotation)
	s.prepare(fresh[2])
	fresh[2].mountShare()
	fresh[2].configureShare()
	s.recoverWithShares(fresh[2], "all-hsms-lost", afterRotation, 5, 2, 4)
	s.allowShare(fresh[2])

	s.checkNoLeaks(s.secrets, append(fresh, s.desk))
}

func (m *host) configureShare() {
	m.run("cat >>" + configFile + " <<EOF\n" + m.block(backups, "directory: /mnt/backups") + "EOF")
}

// verifyUnit requires systemd to understand every line of the unit and its drop-ins.
func (m *host) verifyUnit() {
	m.t.Helper()
	m.run("! systemd-analyze verify --man=no cryptoserve.service 2>&1 | grep cryptoserve")
}

// reload adds a DNS name to each node, which must serve it without a restart.
func (s *site) reload() {
	const pid = "systemctl show --property MainPID cryptoserve"
	for _, m := range s.nodes {
		before := m.run(pid)
		const alias = "alias.example.com"
		names := s.line(tlsPage, "names:", s.nodes[0].fqdn(), m.fqdn(), serviceName, alias)
		m.run("echo '" + names + "' >>" + configFile + "\n" + s.block(tlsPage, "systemctl reload"))
		s.desk.resolve(alias, m)
		s.awaitReady(alias)
		m.requireOutput(pid, before)
	}
}

func (s *site) installCorporateCertificate() {
	node := s.nodes[0]
	node.run("cd /root\n" + s.block(tlsPage, "cryptoserved certificate request"))
	s.desk.write("root", "/root/node-1.csr", node.read("/root/node-1.csr"))
	s.desk.run(`cd /root
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=Example \
	-keyout ca.key -out company-ca.pem
openssl x509 -req -in node-1.csr -copy_extensions copy -CA company-ca.pem -CAkey ca.key -days 365 -out node-1.pem`)
	ca := s.desk.read("/root/company-ca.pem")
	for _, user := range owners {
		s.desk.write(user, "/home/"+user+"/company-ca.pem", ca)
		s.desk.run(asUser(user, s.block(tlsPage, "cluster ca")))
	}
	s.login(node)
	node.write("root", "/root/node-1.pem", s.desk.read("/root/node-1.pem"))
	node.write("root", "/root/company-ca.pem", ca)
	node.run("cd /root\n" + s.block(tlsPage, "cryptoserved certificate install"))
	s.desk.await(asUser("alice", s.block(tlsPage, "--ca company-ca.pem")))
	s.decrypt(node, s.messages)
}

// restoreInPlace undoes a change with a backup, through a follower. The first operator's request must wait for the
// second. Sessions and the application's credentials stay valid.
func (s *site) restoreInPlace() {
	saved := s.backUp()
	s.alice("cryptoserve app create mistake --grant user-pii --save; cryptoserve context rotate user-pii")
	s.encrypt(s.nodes[1], "after-backup")
	restore := s.line(backups, "backup restore", "BACKUP", saved.id, "TEXT", "drill") + " --force"
	for leader := s.leader(); ; {
		s.login(s.nodes[(slices.Index(s.nodes, leader)+1)%len(s.nodes)])
		if out, err := s.desk.try(asUser("alice", restore)); err == nil {
			s.t.Fatalf("one operator restored a backup alone:\n%s", out)
		}
		out, err := s.desk.try(asUser("bob", restore))
		if err == nil {
			break
		}
		previous := leader
		if leader = s.leader(); leader == previous {
			s.t.Fatalf("%s: got %v without a leader change, want success\n%s", restore, err, out)
		}
	}
	for _, m := range s.nodes {
		s.awaitReady(m.fqdn())
		s.decrypt(m, s.messages)
	}
	if app := query[wire.Application](s, "cryptoserve app show mistake"); app.Status != "disabled" {
		s.t.Errorf("an application that is newer than the backup is %s, want disabled", app.Status)
	}
}

func (s *site) undoRestore() {
	runs := s.take(nil, s.turns("undo-restore", "--runs")[0])
	previous := s.match(`(?m)^\S+ +restore +done .*\n\S+ +backup +done .* (backup_\w+) `, runs)
	s.follow(nil, "undo-restore", "--runs", "BACKUP", previous)
	if app := query[wire.Application](s, "cryptoserve app show mistake"); app.Status != "active" {
		s.t.Errorf("the application that the restore disabled is %s, want active", app.Status)
	}
}

func (s *site) rotateMasterKey() {
	s.alice(s.line("operate/key-rotation.md", "cluster rotate-master-key"))
	s.desk.await(asUser("alice", `cryptoserve cluster master-key --output json | grep '"active": 2'`))
	s.awaitHealthy()
	s.alice("cryptoserve context rotate user-pii")
	s.encrypt(s.nodes[2], "after-rotation")
	if keys := query[wire.MasterKeys](s, "cryptoserve cluster master-key"); keys.Generations[1].KeyVersions == 0 {
		s.t.Errorf("no key uses the new master key: %+v", keys)
	}
	for _, m := range s.nodes {
		s.decrypt(m, s.messages)
	}
}

// plannedShutdown powers off the cluster. The two followers must then serve without the previous leader.
func (s *site) plannedShutdown() {
	leader := s.leader()
	s.follow(nil, "planned-shutdown", "cluster shutdown")
	s.parallel(s.nodes, func(m *host) {
		m.await(`test "$(systemctl is-active cryptoserve)" = inactive`)
		m.powerOff()
	})
	start := func(m *host) {
		m.powerOn()
		m.run(s.block(runbook("planned-shutdown"), "systemctl start"))
	}
	followers := slices.DeleteFunc(slices.Clone(s.nodes), func(m *host) bool { return m == leader })
	s.parallel(followers, start)
	for _, m := range followers {
		s.awaitReady(m.fqdn())
		s.decrypt(m, s.messages)
	}
	s.encrypt(followers[0], "after-shutdown")
	start(leader)
	s.awaitHealthy()
	for _, m := range s.nodes {
		s.login(m)
		s.alice("cryptoserve support bundle --out bundle-" + m.name + ".json")
	}
}

// collectDiagnostics prints what an operator would send to support. Findings make doctor exit with an error.
func (m *host) collectDiagnostics() {
	m.t.Helper()
	m.await("cryptoserve status")
	m.run("systemctl status --no-pager cryptoserve; cryptoserve doctor --config " + configFile + " || true")
}

// prepare follows "Prepare the host" and gives the host the service name and the DNS name of the first node.
func (s *site) prepare(m *host, edits ...string) {
	s.follow(m, "site-loss", "softhsm_dir", edits...)
	m.resolve(s.nodes[0].fqdn(), m)
	s.desk.resolve(s.nodes[0].fqdn(), m)
	s.desk.resolve(serviceName, m)
	s.reachDirectory(m)
}

// finishRecovery follows "After the restore" and requires the data of the backup to decrypt.
func (s *site) finishRecovery(m *host, from backup) {
	node := s.nodes[0] // its DNS name now points to m
	s.awaitReady(node.fqdn())
	s.useClients()
	s.login(node)
	s.alice("cryptoserve app rotate till --out-dir apps")
	s.decrypt(node, from.messages)
	s.alice("cryptoserve support bundle --out bundle-" + m.name + ".json")
	m.collectDiagnostics()
	s.secrets.addPINs(m)
	s.secrets.add(m, dataDir+"/force-new.credential")
}

// recoverWithShares rebuilds the site on a fresh host from a backup and the shares of three custodians.
func (s *site) recoverWithShares(m *host, page string, from backup, a, b, c int) {
	share := func(number int) string { return s.offSite[fmt.Sprintf("share-%d.txt", number)] }
	turns := s.turns(page, "cryptoserved recover", "BACKUP", s.bring(m, from.file()))
	offline := strings.Split(turns[0], "\n")
	recoverKeys, restore := offline[1], offline[2]
	if out, err := m.tryWithInput(recoverKeys, share(a)+share(b)); err == nil {
		s.t.Fatalf("two shares were enough:\n%s", out)
	}
	if out, err := m.tryWithInput(recoverKeys, share(a)+share(b)+share(c)); err != nil {
		s.t.Fatalf("%s: %v\n%s", recoverKeys, err, out)
	}
	m.run(restore)
	m.powerOff()
	m.powerOn()
	s.take(m, turns[1])
	s.finishRecovery(m, from)
}

// restoreWithHSMCopy rebuilds the site on a fresh host from a backup and a copy of a joined node's HSM.
func (s *site) restoreWithHSMCopy(m *host, from backup) {
	s.unpackHSMCopy(m)
	s.follow(m, "site-loss", "cryptoserved restore", "BACKUP", s.bring(m, from.file()))
	s.finishRecovery(m, from)
}

// allowShare starts with a node that has a mounted share but no drop-in. Backups must fail and name the fix, work with
// the documented drop-in, and fail again when the share is not mounted.
func (s *site) allowShare(m *host) {
	create := asUser("alice", s.line(setupPage, "backup create --target share"))
	if out, err := s.desk.try(create); err == nil || !strings.Contains(out, "ReadWritePaths=") {
		s.t.Errorf("want an error that names the drop-in, got %v:\n%s", err, out)
	}
	m.run(s.block(backups, "ReadWritePaths="))
	m.verifyUnit()
	s.awaitReady(s.nodes[0].fqdn())
	s.backUp()

	m.run(`systemctl stop cryptoserve
umount /mnt/backups; chown cryptoserve: /mnt/backups
systemctl start cryptoserve`)
	s.awaitReady(s.nodes[0].fqdn())
	if out, err := s.desk.try(create); err == nil {
		s.t.Errorf("a backup to an unmounted share succeeded:\n%s", out)
	}
	m.run("! ls -A /mnt/backups | grep .")
}
