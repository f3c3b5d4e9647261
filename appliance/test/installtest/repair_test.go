//go:build e2e

package installtest

import (
	"fmt"
	"regexp"
	"testing"

	"cryptoserve/api/wire"
)

const (
	stopService  = "systemctl stop cryptoserve\n"
	startService = "systemctl start cryptoserve\n"
)

var repairScenarios = []scenario{
	following((*site).respondToIncidents, "incidents"),
	following((*site).replaceHSM, "failed-hsm"),
	following((*site).freeDisk, "disk-full"),
	following((*site).rebuildDivergedNode, "failed-node"),
	following((*site).unblockQuorum, "quorum-blocked"),
	following((*site).rollBackNode, "rolled-back-node"),
	following((*site).exportCA, "expired-certificate"),
	following((*site).enableFIPS, "enable-fips"),
	following((*site).recoverAccess, "locked-out"),
	following((*site).rotateAfterRemoval, "removed-node"),
	following((*site).forceNewCluster, "quorum-loss"),
}

// TestRunbooksRepair follows the runbooks in which the site survives.
func TestRunbooksRepair(t *testing.T) {
	t.Parallel()
	runScenarios(t, repairScenarios)
}

// awaitStatus waits until the status that root sees on the host contains text.
func (m *host) awaitStatus(text string) {
	m.t.Helper()
	m.await(`status=$(cryptoserve status 2>&1 || true); echo "$status"; echo "$status" | grep -q '` + text + "'")
}

// requireRepaired waits for all nodes, and requires one to decrypt every message.
func (s *site) requireRepaired(m *host) {
	s.t.Helper()
	s.awaitHealthy()
	s.decrypt(m, s.messages)
}

func (s *site) respondToIncidents() {
	for user, flag := range map[string]string{"dave": "--revoke-applications", "erin": "--overlap"} {
		s.alice("echo a long enough password | cryptoserve user create " + user + " --role developer --password-file -")
		preview := s.alice(s.line(runbook("incidents"), "--dry-run", "USER", user+" --output json"))
		s.follow(nil, "incidents", "--plan", "USER", user, "PLAN", s.match(`"plan": "(\w+)"`, preview))
		s.follow(nil, "incidents", flag, "USER", user+" --yes", "SUCCESSOR", "bob") // there is no terminal to confirm on
		s.alice("cryptoserve user show " + user + " | grep disabled")
	}
}

func (s *site) replaceHSM() {
	m := s.nodes[1]
	m.run("rm -r " + dataDir + "/token")
	s.follow(m, "failed-hsm", "cluster remove", "NODE", m.name)
	s.requireRepaired(m)
	m.run("cryptoserved audit verify /var/lib/cryptoserve-old.*/audit")
}

// freeDisk leaves the audit disk without room for the next segment. It frees space, and then moves the log.
func (s *site) freeDisk() {
	m := s.nodes[2]
	m.run(stopService + "cd " + dataDir + `; rm -f audit/audit-spare; mv audit /root/audit; mkdir audit
mount -t tmpfs -o size=200m tmpfs audit; cp -aT /root/audit audit
head -c 200M /dev/zero >audit/core || true
` + startService)
	m.awaitStatus("audit-unavailable")
	s.follow(m, "disk-full", "du -", "UNNEEDED", dataDir+"/audit/core")
	m.await("! cryptoserve status | grep audit-unavailable")
	m.run("echo '" + s.match("`(audit: .*?)`", pageText(s.t, runbook("disk-full"))) + "' >>" + configFile)
	s.follow(m, "disk-full", "/srv/audit")
	s.requireRepaired(m)
	m.run("cryptoserved audit verify /srv/audit; umount " + dataDir + "/audit")
}

// rebuildDivergedNode restarts a node as if an earlier run had found it diverged.
func (s *site) rebuildDivergedNode() {
	m := s.nodes[2]
	m.run(stopService)
	m.write("cryptoserve", dataDir+"/raft/diverged", "7\n")
	m.run("systemctl start --no-block cryptoserve")
	m.awaitStatus("cluster rebuild")
	s.follow(m, "failed-node", "cluster rebuild")
	s.requireRepaired(m)
}

// advanceLog lets the Raft log grow by more than the shortest rollback that a node detects.
func (s *site) advanceLog() {
	const applied = `$(cryptoserve cluster status --output json | sed -n 's/.*"applied": \([0-9]*\).*/\1/p' | sort -n | tail -1)`
	first := s.match(`(?m)^(\d+)$`, s.desk.await(asUser("alice", "echo "+applied+" | grep .")))
	s.desk.await(asUser("alice", fmt.Sprintf(`test "%s" -gt $((%s + 50))`, applied, first)))
}

// stopOneByOne stops the nodes from last to first. The last node misses a key version.
func (s *site) stopOneByOne(message string) {
	s.nodes[2].run(stopService)
	s.advanceLog()
	s.alice("cryptoserve context rotate user-pii")
	s.encrypt(s.nodes[0], message)
	s.nodes[1].run(stopService)
	s.nodes[0].run(stopService)
}

func (s *site) unblockQuorum() {
	first, second, third := s.nodes[0], s.nodes[1], s.nodes[2]
	s.stopOneByOne("before-resume")
	first.run(startService)
	third.run(startService)
	first.awaitStatus("cluster resume")
	first.await("! cryptoserve status 2>&1 | grep no-majority")
	s.follow(first, "quorum-blocked", "cluster resume")
	s.awaitReady(third.fqdn())
	second.run(startService)
	s.requireRepaired(third)
}

// rollBackNode starts a rolled-back node and a lagging one. Only the stopped node has the latest key version.
func (s *site) rollBackNode() {
	current, rolledBack, lagging := s.nodes[0], s.nodes[1], s.nodes[2]
	rolledBack.run(stopService + "cd " + dataDir + "; tar -c -f /root/older.tar raft*\n" + startService)
	s.awaitHealthy()
	s.advanceLog()
	s.stopOneByOne("before-rollback")
	rolledBack.run("cd " + dataDir + "; rm -r raft*; tar -x -f /root/older.tar\n" + startService)
	lagging.run(startService)
	rolledBack.awaitStatus("start " + current.name)
	s.follow(current, "rolled-back-node", "systemctl start")
	s.requireRepaired(rolledBack)
}

// exportCA gives the application the CA from a node that was stopped. Containers share a clock, so only the drills
// package lets the certificate expire.
func (s *site) exportCA() {
	m := s.nodes[2]
	m.run(stopService)
	turns := s.turns("expired-certificate", "cluster ca")
	s.take(m, turns[0])
	s.awaitReady(m.fqdn())
	s.take(m, turns[1])
	s.desk.write("alice", "/home/alice/ca.pem", m.read("/root/ca.pem"))
	s.requireRepaired(m)
}

func (s *site) enableFIPS() {
	const (
		page     = "enable-fips"
		asClinic = " --context archive --token-file app_clinic_*.json "
	)
	fixContexts := func(command, placeholder, pattern string) {
		report := s.alice("cryptoserve fips check --output json || test $? = 5")
		for _, fix := range regexp.MustCompile(command+pattern).FindAllStringSubmatch(report, -1) {
			s.follow(nil, page, command, "CONTEXT", fix[1], placeholder, fix[2])
		}
	}
	s.alice("cryptoserve context create archive --algorithm X25519MLKEM768+AES-256-GCM\n" +
		"cryptoserve app create clinic --grant archive --out-dir .\n" +
		"echo record | cryptoserve encrypt" + asClinic + "-o record.enc")
	s.follow(nil, page, "inventory")
	s.follow(nil, page, "fips.mode=preferred")
	s.awaitHealthy()
	for _, user := range owners {
		s.desk.run(asUser(user, s.line(runbook(page), "login", "NAME", user)+" --password-stdin <password"))
	}
	fixContexts("context change", "ALGORITHM", ` (\S+) --algorithm (\S+)'`)
	s.follow(nil, page, "rewrap", "CONTEXT", "archive", "TOKEN", "app_clinic_*.json", "CIPHERTEXTS", "record.enc")
	fixContexts("minimum-version", "VERSION", ` (\S+) (\d+)'`)
	s.desk.await(asUser("alice", s.block(runbook(page), "must exit with 0")))
	s.follow(nil, page, "fips.mode=enabled", "NODE", s.nodes[1].name)
	s.requireRepaired(s.nodes[0])
	s.login(s.nodes[0])
	s.alice("cryptoserve fips | grep 'mode  *enabled'; cryptoserve decrypt" + asClinic + "record.enc | grep record")
}

func (s *site) recoverAccess() {
	turns := s.turns("locked-out", "recover-access",
		"# prints", ">code # prints", "NAME", "frank --code-file code --password-file password") // instead of a terminal
	m := s.nodes[2]
	s.take(m, turns[0])
	s.awaitHealthy()
	s.desk.write("alice", "/home/alice/code", m.read("/root/code"))
	s.alice("export CRYPTOSERVE_HOME=$HOME/frank\n" + turns[1] + "cryptoserve whoami | grep operator")
}

func (s *site) rotateAfterRemoval() {
	s.alice("cryptoserve cluster remove " + s.nodes[2].name + " --yes")
	s.boot("kill", s.nodes[2].name)
	s.follow(nil, "removed-node", "rotate-master-key")
	s.alice("mv new-ca.pem ca.pem")
	s.follow(nil, "removed-node", "rotate-ca --use")
	s.desk.write("bob", "/home/bob/ca.pem", s.desk.read("/home/alice/ca.pem"))
	s.login(s.nodes[0])
	s.follow(nil, "removed-node", "--certified")
	if keys := query[wire.MasterKeys](s, "cryptoserve cluster master-key"); len(keys.Generations) != 2 {
		s.t.Errorf("got %+v, want two master key generations", keys)
	}
	s.encrypt(s.nodes[0], "after-removal")
	s.decrypt(s.nodes[1], s.messages)
}

// forceNewCluster loses the first node too.
func (s *site) forceNewCluster() {
	survivor := s.nodes[1]
	s.boot("kill", s.nodes[0].name)
	s.follow(survivor, "quorum-loss", "force-new", "CREDENTIAL", s.bring(survivor, credentialFile))
	s.awaitReady(survivor.fqdn())
	s.decrypt(survivor, s.messages)
}
