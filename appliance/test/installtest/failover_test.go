//go:build e2e

package installtest

import (
	"fmt"
	"strings"
	"testing"
)

var failoverScenarios = []scenario{following((*site).failOver, "standby", "lost-writes", "drill")}

// TestRunbooksFailover follows the runbooks that need a standby.
func TestRunbooksFailover(t *testing.T) {
	t.Parallel()
	runScenarios(t, failoverScenarios)
}

// failOver promotes a lagging standby while clients keep sending requests, recovers the lost writes and fails back.
// Both kinds of drill follow.
func (s *site) failOver() {
	primary, standby, spare := s.nodes[0], s.addHost(5, "dr-1"), s.addHost(6, "spare")
	s.joinStandby(standby)
	c := s.newClients(primary)
	c.work("replicated")
	s.desk.await(asUser("alice", `cryptoserve cluster status --output json | grep '"entries": 0'`))

	standby.run("systemctl stop cryptoserve")
	c.work("lost")
	c.revoke("replicated")
	s.alice(createTagsKey)
	lost := s.backUp()
	s.alice("cryptoserve app create latecomer --keyless")
	s.backUp()
	s.desk.await(asUser("alice", "rm -rf export; cryptoserve audit export --out export || test $? = 6"))
	s.parallel(s.nodes, func(m *host) { s.boot("kill", m.name) })
	s.desk.resolve(serviceName, standby)

	c.node.Store(standby)
	stop := c.keepSending("lost")
	s.follow(standby, "standby", "cluster promote", "CREDENTIAL", s.bring(standby, credentialFile))
	s.awaitReady(standby.fqdn())
	s.login(standby)
	s.desk.await(asUser("alice", "cryptoserve status 2>&1 | grep 'backup restore'"))
	c.work("emergency")
	if c.verify() == nil {
		s.t.Fatal("every check passes before the restore, so the standby did not lag")
	}
	s.recoverLostWrites(standby, lost)
	s.desk.await(asUser("alice", "! cryptoserve status 2>&1 | grep 'backup restore'"))
	s.t.Log("first failure during the failover:", stop())
	c.must(c.verify())

	s.failBack()
	c.node.Store(primary)
	s.drill(c, primary, standby, spare)
}

const createTagsKey = "cryptoserve key create tags --context general --algorithm HMAC-SHA256"

// recoverLostWrites restores a backup and chooses its key. It dismisses a later one, and finds that backup's write in
// the audit export.
func (s *site) recoverLostWrites(m *host, from backup) {
	const page = "lost-writes"
	s.alice(createTagsKey)
	turns := s.turns(page, "backup rehearse", "BACKUP", from.id)
	plan := s.take(nil, turns[0])
	s.take(nil, turns[1])
	s.follow(nil, page, "--use-backup-key", "BACKUP", from.id, "KEY", s.match(`--use-backup-key (\S+/tags)`, plan))
	status := s.desk.await(asUser("alice", "cryptoserve status 2>&1 | grep 'backup restore' | grep -v "+from.id))
	s.follow(nil, page, "backup dismiss", "BACKUP", s.match(`backup restore (\w+)`, status))

	turns = s.turns(page, "audit changes", "POLICY", "audit.policy", "SOURCE", "export",
		"INDEX", s.match(`log index +(\d+)`, plan))
	s.take(nil, turns[0])
	s.alice("tar -c -f audit.tar export audit.policy")
	m.write("root", "/root/audit.tar", s.desk.read("/home/alice/audit.tar"))
	// The export is incomplete, because the standby was stopped.
	m.requireOutput("cd; tar -x -f audit.tar\n"+strings.TrimSpace(turns[1])+" || test $? = 6", "latecomer")
}

func (s *site) failBack() {
	for _, m := range s.nodes {
		m.powerOn()
		s.follow(m, "standby", "--standby")
	}
	s.desk.await(asUser("alice", s.line(runbook("standby"), "cluster switchover", "NODES", "node-1 node-2 node-3")))
	s.desk.resolve(serviceName, s.nodes[0])
	s.awaitHealthy()
	s.login(s.nodes[0])
}

func (s *site) joinStandby(m *host) {
	code := invitationCode.FindString(s.alice("cryptoserve cluster invite"))
	join := s.line("operate/standby.md", "--standby", "CODE", code, "dr-1", m.name)
	s.join(m, join+"\n", s.block(setupPage, "cluster approve"))
}

// drill practices a promotion and a site restore. Production, its share and its standby must be unaffected.
func (s *site) drill(c *clients, production, standby, spare *host) {
	const ciphertext = `cryptoserve %s --context emergency --ca ca.pem --token-file emergency.token --server https://%s:8443`
	s.alice("echo drill | " + fmt.Sprintf(ciphertext, "encrypt", production.fqdn()) + " >drill.enc")
	s.bothOwners("cryptoserve backup schedule --every 0")
	saved := s.backUp()
	const listShare = "find /mnt/backups -type f -exec sha256sum {} + | sort"
	share := production.run(listShare)
	stop := c.keepSending("emergency")

	s.follow(standby, "drill", "cluster promote",
		"CREDENTIAL", s.bring(standby, credentialFile)+" --drill-client "+s.desk.address)
	s.follow(spare, "site-loss", "softhsm_dir", "node-1", spare.name)
	spare.configureShare()
	s.keepHSMCopy(production)
	s.unpackHSMCopy(spare)
	s.follow(spare, "drill", "cryptoserved restore", "BACKUP", saved.id)
	for _, m := range []*host{standby, spare} {
		s.awaitReady(m.fqdn())
		s.alice("export CRYPTOSERVE_HOME=$HOME/" + m.name + "\n" +
			s.block(setupPage, "login --user alice", serviceName, m.fqdn(), "password-alice.txt", "password") +
			fmt.Sprintf(ciphertext, "decrypt", m.fqdn()) + ` drill.enc | grep drill
cryptoserve status | grep DRILL
curl -fsSL --cacert ca.pem https://` + m.fqdn() + `:8443/console/ | grep DRILL
cryptoserve app disable emergency --yes
cryptoserve backup create`)
	}
	s.follow(standby, "drill", "rm -r")

	if err := stop(); err != nil {
		s.t.Errorf("production failed during the drills: %v", err)
	}
	c.must(c.verify())
	if after := production.run(listShare); after != share {
		s.t.Errorf("the drills changed the share from\n%s\nto\n%s", share, after)
	}
	s.desk.await(asUser("alice", `cryptoserve cluster status --output json | grep '"entries": 0'`))
	if status := s.alice("cryptoserve status --output json"); strings.Contains(status, "split-brain") {
		s.t.Errorf("production noticed a drill:\n%s", status)
	}
}
