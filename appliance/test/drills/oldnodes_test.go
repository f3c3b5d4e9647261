package drills

import (
	"fmt"
	"path/filepath"
	"strings"
)

// recoverFromOldNodes promotes a lagging standby, and recovers writes that no backup has from the old primary: first
// before that has learned of the promotion, and then afterward.
func recoverFromOldNodes(s *site) {
	old := s.hosts[0]
	promoted := s.newHost()
	s.prepare(promoted)
	s.mustRun(fmt.Sprintf("echo 'backup: {targets: [{name: local, directory: %s/backups}]}' >> %s",
		old.dir, promoted.config()))
	s.follow(sectionCommands(s.t, "standby", "Failback"), promoted)
	s.mustRun("cryptoserve user create leaver --role viewer --password-file <(printf 'one more long password')")
	s.createBackup()
	s.awaitReplication(promoted)

	s.stop(promoted)
	s.mustRun("cryptoserve context rotate user-pii")
	s.encryptSamples("while the standby lags")
	s.kill(old)

	s.placeholders["CREDENTIAL"] = filepath.Join(old.dir, "force-new.credential")
	s.follow(sectionCommands(s.t, "standby", "Emergency promotion"), promoted)
	s.target = promoted
	s.mustRun("cryptoserve user create responder --role viewer --password-file <(printf 'one more long password')")
	s.createBackup()

	s.stop(promoted) // in place of a firewall
	s.backUpOldNode(old)
	s.mustRun("cryptoserve user disable leaver --yes") // for the second round
	s.start(promoted)
	s.awaitReady(promoted)
	s.awaitSuperseded(old)
	s.stop(old)
	s.restoreAsAdvised(promoted)
	s.requireUserStatus("leaver", "active")

	s.backUpOldNode(old)
	s.stop(old)
	s.restoreAsAdvised(promoted)
	s.requireUserStatus("leaver", "disabled")
	s.requireUserStatus("responder", "active")
	s.stop(promoted)
}

// backUpOldNode follows the runbook on the old primary, which must not advise restoring the promoted site's backup.
func (s *site) backUpOldNode(old *host) {
	s.t.Helper()
	s.target = old
	s.placeholders["NAME"] = "owner"
	s.placeholders["PASSWORD"] = filepath.Join(old.dir, "owner.password")
	s.placeholders["URL"] = "https://" + old.api
	s.placeholders["CA"] = filepath.Join(old.dir, "ca.pem")

	session := s.session
	s.session = "" // use the runbook's login
	s.follow(sectionCommands(s.t, "lost-writes", "Back up the old nodes"), old)
	s.placeholders["BACKUP"] = s.find(`(backup_\w+)`)
	s.session = session

	s.awaitFinding("Do not restore it here", true)
	if strings.Contains(s.output, "backup restore") {
		s.t.Errorf("the old primary advises a restore:\n%s", s.output)
	}
}

// restoreAsAdvised restores the old primary's backup once the status names it.
func (s *site) restoreAsAdvised(promoted *host) {
	s.t.Helper()
	s.target = promoted
	s.until(func() bool { // a listing checks the targets without waiting for the next minute
		return s.tryRun("cryptoserve backup list && cryptoserve status --output json") == nil &&
			strings.Contains(s.output, "backup restore "+s.placeholders["BACKUP"])
	})

	s.followRunbook("lost-writes", promoted)
	s.awaitFinding("backup-unseen-writes", false)
	s.decryptSamples()
}
