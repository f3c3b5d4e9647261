//go:build e2e

package installtest

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// Pages of the manual.
const (
	setupPage  = "start/setup.md"
	backups    = "operate/backups.md"
	operations = "operate/operations.md"
	tlsPage    = "operate/tls.md"
	shutdown   = "runbooks/planned-shutdown.md"
	siteGone   = "runbooks/site-loss.md"
	tokensGone = "runbooks/all-hsms-lost.md"
)

const (
	configFile = "/etc/cryptoserve/config.yaml"
	dataDir    = "/var/lib/cryptoserve"
)

// TestRunbooks operates the package from installation to disaster recovery with the commands of the manual. It ends by
// searching everything that the hosts wrote for shares, PINs and passwords.
func TestRunbooks(t *testing.T) {
	t.Parallel()
	s := &site{lab: newLab(t), secrets: secrets{}, shares: map[int]string{}}
	hosts := s.install(1, "node-1", "node-2", "node-3", "desk")
	s.nodes, s.desk = hosts[:3:3], hosts[3]
	s.desk.requireOutput(noninteractive+manual(t, "Verify the signing key"), s.signingKey())

	s.setUp()
	s.enrollClients()
	s.checkMonitoring()
	if !testenv.Quick() {
		s.switchOverAndBack()
	}
	s.alice("cryptoserve app create till --grant user-pii --out-dir apps")
	s.alice("cryptoserve app create reports --grant user-pii --save")
	s.encrypt(s.nodes[0], "after-setup")
	s.reload() // before the first restart
	s.installCorporateCertificate()
	s.restoreInPlace()

	beforeRotation := s.backUp()
	s.rotateMasterKey()
	s.plannedShutdown()
	afterRotation := s.backUp()
	s.maintain(s.nodes[2])

	s.nodes[1].run("tar -c -C " + dataDir + " token token.pin token.so-pin >/media/share/hsm-copy.tar")
	s.parallel(s.nodes, func(m *host) {
		m.collectDiagnostics()
		m.powerOff()
	})

	standby := s.install(5, "standby-1", "standby-2", "standby-3")
	minimalConfig := s.block(siteGone, "softhsm_dir")
	s.recoverWithShares(standby[0], minimalConfig, beforeRotation, 1, 2, 3)
	s.restoreWithHSMCopy(standby[1], minimalConfig, afterRotation)
	standby[2].mountShare()
	withShare := minimalConfig + "backup: {targets: [{name: share, directory: /mnt/backups}]}\n"
	s.recoverWithShares(standby[2], withShare, afterRotation, 5, 2, 4)
	s.allowShare(standby[2])

	s.checkNoLeaks(s.secrets, append(standby, s.desk))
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
	s.alice(s.block(shutdown, "cluster shutdown"))
	s.parallel(s.nodes, func(m *host) {
		m.await(`test "$(systemctl is-active cryptoserve)" = inactive`)
		m.powerOff()
	})
	start := func(m *host) {
		m.powerOn()
		m.run(s.block(shutdown, "systemctl start"))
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

// restoredBackup is where the operator puts the backup. The service cannot read it there.
const restoredBackup = "/root/site.csbackup"

// prepare follows "Prepare the host" and gives the host the service name and the DNS name of the first node.
func (s *site) prepare(m *host, config string, from backup) {
	if _, err := m.tryWithInput("cat >"+configFile, config); err != nil {
		s.t.Fatal(err)
	}
	m.run("install -m 600 " + from.file() + " " + restoredBackup)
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
func (s *site) recoverWithShares(m *host, config string, from backup, a, b, c int) {
	s.prepare(m, config, from)
	recoverKeys := s.line(tokensGone, "cryptoserved recover", "BACKUP", restoredBackup)
	if out, err := m.tryWithInput(recoverKeys, s.shares[a]+s.shares[b]); err == nil {
		s.t.Fatalf("two shares were enough:\n%s", out)
	}
	if out, err := m.tryWithInput(recoverKeys, s.shares[a]+s.shares[b]+s.shares[c]); err != nil {
		s.t.Fatalf("%s: %v\n%s", recoverKeys, err, out)
	}
	m.run(s.line(tokensGone, "cryptoserved restore", "BACKUP", restoredBackup))
	m.powerOff()
	m.powerOn()
	m.run(s.line(tokensGone, "systemctl"))
	s.finishRecovery(m, from)
}

// restoreWithHSMCopy rebuilds the site on a fresh host from a backup and a copy of a joined node's HSM.
func (s *site) restoreWithHSMCopy(m *host, config string, from backup) {
	s.prepare(m, config, from)
	m.run("mkdir /root/copy; tar -x --no-same-owner -C /root/copy -f /media/share/hsm-copy.tar")
	m.run(s.block(siteGone, "COPY/", "COPY", "/root/copy") + "rm -r /root/copy /media/share/hsm-copy.tar")
	m.run(s.block(siteGone, "cryptoserved restore", "BACKUP", restoredBackup))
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
