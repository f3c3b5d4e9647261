//go:build e2e

package installtest

import (
	"fmt"
	"strings"
	"testing"
)

const (
	standbyPage = "runbooks/standby.md"
	drillPage   = "runbooks/drill.md"
	credential  = "/root/force-new.credential"
)

// TestFailover promotes a lagging standby while clients keep sending requests, and then does only what status says.
// Both kinds of drill follow beside the new primary.
func TestFailover(t *testing.T) {
	t.Parallel()
	s := &site{lab: newLab(t)}
	hosts := s.install(1, "node-1", "dr-1", "dr-2", "spare", "desk")
	primary, standby, second, spare := hosts[0], hosts[1], hosts[2], hosts[3]
	s.desk = hosts[4]
	s.setUpOneNode(primary, hosts)
	s.joinStandby(standby)
	c := s.newClients(primary)
	c.work("replicated")
	s.desk.await(asUser("alice", `cryptoserve cluster status --output json | grep '"entries": 0'`))

	standby.run("systemctl stop cryptoserve")
	c.work("lost")
	c.revoke("replicated")
	lost := s.backUp()
	s.boot("kill", primary.name)

	c.node.Store(standby)
	stop := c.keepSending("lost")
	standby.run(s.line(standbyPage, "cluster promote", "FILE", configFile, "CREDENTIAL", credential))
	standby.run("systemctl start cryptoserve")
	s.awaitReady(standby.fqdn())
	s.login(standby)
	status := s.desk.await(asUser("alice", "cryptoserve status 2>&1 | grep "+lost.id))
	c.work("emergency")
	if c.verify() == nil {
		t.Fatal("every check passes before the restore, so the standby did not lag")
	}
	restore := s.match(`'(cryptoserve backup restore [^']+)'`, status)
	if out, err := s.desk.try(asUser("alice", restore)); err == nil || !strings.Contains(out, "second approver") {
		t.Fatalf("got %v, want the restore to wait for a second approver:\n%s", err, out)
	}
	t.Log(status, s.desk.run(asUser("bob", restore)))
	s.desk.await(asUser("alice", "! cryptoserve status 2>&1 | grep 'backup restore'"))
	t.Log("first failure during the failover:", stop())
	c.must(c.verify())

	s.joinStandby(second)
	s.drill(c, standby, second, spare)
}

// setUpOneNode creates a single-node cluster, and gives every host the share and the force-new credential.
func (s *site) setUpOneNode(first *host, hosts []*host) {
	s.parallel(hosts, func(m *host) {
		m.mountShare()
		for _, other := range hosts {
			m.resolve(other.fqdn(), other)
		}
	})
	first.write("root", "/root/cluster.yaml", `version: 1
host: {name: node-1.example.com, hsm: softhsm, backup_dir: /mnt/backups}
owners: [alice, bob]
custodians: none, I accept the loss
cluster_settings: {service_name: keys.example.com, vault: {enabled: true}, kmip: {listen: "0.0.0.0:5696"}}
`)
	first.run(s.block(setupPage, "cryptoserve init"))
	for _, m := range hosts {
		m.write("root", credential, first.read("/root/setup/force-new.credential"))
	}
	for _, user := range owners {
		s.desk.run("useradd --create-home " + user)
		s.desk.write(user, "/home/"+user+"/ca.pem", first.read("/root/setup/ca.pem"))
		s.desk.write(user, "/home/"+user+"/password", first.read("/root/setup/password-"+user+".txt"))
	}
	s.login(first)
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
	s.alice("cryptoserve backup schedule --every 0")
	saved := s.backUp()
	const listShare = "find /mnt/backups -type f -exec sha256sum {} + | sort"
	share := production.run(listShare)
	stop := c.keepSending("emergency")

	standby.run(s.block(drillPage, "cluster promote", "CREDENTIAL", credential+" --drill-client "+s.desk.address))
	spare.write("root", configFile, s.block(siteGone, "softhsm_dir", "node-1", spare.name)+
		"backup: {targets: [{name: share, directory: /mnt/backups}]}\n")
	spare.write("root", "/root/copy.txt", production.run("tar -c -C "+dataDir+" token token.pin token.so-pin | base64"))
	spare.run("chmod 644 " + configFile + "; mkdir /root/copy; base64 -d /root/copy.txt | tar -x -C /root/copy")
	spare.run(s.block(siteGone, "COPY/", "COPY", "/root/copy"))
	spare.run(s.block(drillPage, "cryptoserved restore", "BACKUP", saved.id))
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
	standby.run(s.block(drillPage, "rm -r"))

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
