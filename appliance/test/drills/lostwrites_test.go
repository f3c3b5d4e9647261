package drills

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

const createTagsKey = "cryptoserve key create tags --context general --algorithm MAC"

// lostWrites rebuilds a site from an old backup, and then recovers from a newer backup and from the audit log.
// Another site first recovers from its old nodes.
func lostWrites(s *site) *outcome {
	recoverFromOldNodes(newSite(s.t, 1, ""))

	first, fresh := s.hosts[0], s.newHost()
	target, export := filepath.Join(first.dir, "backups"), filepath.Join(s.dir, "export")
	s.placeholders["POLICY"] = filepath.Join(s.dir, "audit.policy")
	s.placeholders["MAC"] = "HMAC-SHA256"
	s.mustRun("cryptoserve cluster settings set audit.archive=local")
	oldest := s.createBackup()
	s.mustRun(createTagsKey)
	s.mustRun("cryptoserve context rotate user-pii")
	s.encryptSamples("under a lost key version")
	newer := s.createBackup()
	s.mustRun("cryptoserve app create latecomer --keyless")
	unwanted := s.createBackup()
	s.mustRun("cryptoserve audit export --out " + export)
	s.stop(first)

	o := &outcome{began: time.Now(), served: true, symptom: "backup-unseen-writes"}
	s.prepare(fresh)
	s.mustRun(fmt.Sprintf("rm -r %[2]s/token && cp -r %[1]s/token* %[2]s && "+
		"echo 'backup: {targets: [{name: local, directory: %[3]s}]}' >> %[2]s/config.yaml", first.dir, fresh.dir, target))
	s.target = fresh
	s.follow([]string{"cryptoserved restore --config FILE " + oldest, "cryptoserved serve --config FILE"}, fresh)
	s.mustRun("cryptoserve login --user owner --password-stdin < " + filepath.Join(first.dir, "owner.password"))
	s.renewTokens()
	s.mustRun(createTagsKey)
	s.mustRun("cryptoserve user create responder --role viewer --password-file <(printf 'one more long password')")
	s.awaitFinding("backup-unseen-writes", true)

	s.placeholders["BACKUP"] = newer
	s.mustRun(runbookCommands(s.t, "lost-writes")[0])
	s.placeholders["KEY"] = s.find(`--use-backup-key (\S+/tags)`)
	s.placeholders["INDEX"] = s.find(`log index +(\d+)`)
	s.mustRun(runbookCommands(s.t, "lost-writes")[1])
	s.placeholders["BACKUP"] = unwanted
	s.follow(sectionCommands(s.t, "lost-writes", "Dismiss a backup"), fresh)
	s.placeholders["BACKUP"] = newer
	s.awaitFinding("backup-unseen-writes", false)
	s.followRunbook("lost-writes", fresh) // the backup is an ancestor by now
	s.awaitFinding("key choice open", true)

	for range 2 { // repeating a choice is harmless
		s.follow(sectionCommands(s.t, "lost-writes", "Choose a key"), fresh)
	}
	s.find(`replaced +(0) records`)
	s.awaitFinding("key choice open", false)
	s.requireUserStatus("responder", "active")
	o.recoveryTime = time.Since(o.began)

	listing := sectionCommands(s.t, "lost-writes", "Repeat later writes")
	s.mustRun(listing[0])
	s.decryptSamples()
	s.stop(fresh) // the rest needs no node
	for _, source := range []string{target, export} {
		s.placeholders["SOURCE"] = source
		s.mustRun(listing[1])
		if !strings.Contains(s.output, `name "" -> "latecomer"`) || strings.Contains(s.output, "context.rotate") {
			s.t.Errorf("%s: want only the changes after the backup, got:\n%s", source, s.output)
		}
	}
	return o
}

func (s *site) createBackup() (id string) {
	s.t.Helper()
	s.mustRun("cryptoserve backup create --output json")
	return field(s.t, s.output, "backup")
}

// awaitFinding waits until the status has, or no longer has, a text.
func (s *site) awaitFinding(text string, reported bool) {
	s.t.Helper()
	s.until(func() bool {
		err := s.tryRun("cryptoserve status --output json")
		return (reported || err == nil) && strings.Contains(s.output, text) == reported
	})
}

// find returns a pattern's first group in the last output.
func (s *site) find(pattern string) string {
	s.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(s.output)
	if found == nil {
		s.t.Fatalf("%s is not in:\n%s", pattern, s.output)
	}
	return found[1]
}
