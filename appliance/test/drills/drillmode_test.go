package drills

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// drillBesideProduction practices a promotion and a site restore with production's backup target, audit archive, sink
// and audit directory.
func drillBesideProduction(s *site) *outcome {
	primary, standby, spare := s.hosts[0], s.newHost(), s.newHost()
	share, outside := filepath.Join(s.dir, "share"), filepath.Join(s.dir, "outside")
	s.mustRun(fmt.Sprintf("mkdir %s %s", share, outside))
	for _, m := range []*host{standby, spare} {
		s.prepare(m)
		s.mustRun(fmt.Sprintf("rm -r %[2]s/token && cp -r %[1]s/token* %[2]s", primary.dir, m.dir))
		config, err := os.ReadFile(m.config())
		s.must(err)
		s.write(m, "config.yaml", fmt.Sprintf(`%sbackup: {targets: [{name: local, directory: %s}]}
audit: {dir: %[3]s/audit, segment_bytes: 4194304, archive: local, sinks: [{name: siem, kind: file, path: %[3]s/sink}]}
`, config, share, outside))
	}
	s.addRescuer()
	s.follow([]string{
		"cryptoserve cluster invite", "cryptoserved join --config FILE --standby --method preloaded CODE",
		"cryptoserve cluster approve JOIN FINGERPRINT", "cryptoserved serve --config FILE",
	}, standby)
	s.awaitReplication(standby)
	promotion := runbookCommands(s.t, "drill")
	s.follow(promotion[:1], standby)
	s.encryptSamples("after the standby stopped")
	s.mustRun("cryptoserve backup create --output json")
	s.placeholders["BACKUP"] = field(s.t, s.output, "backup")
	s.mustRun(fmt.Sprintf("cp %s/backups/* %s", primary.dir, share))
	data := filepath.Join(standby.dir, "data")
	listShared := fmt.Sprintf("find %s %s %s -mindepth 1 -name drill -prune -o ! -name setup.json ! -name lock "+
		"-printf '%%p %%s %%t\\n' | sort", share, outside, data)
	s.mustRun(listShared)
	shared := s.output

	s.placeholders["CREDENTIAL"] = filepath.Join(primary.dir, "token.pin")
	s.mustFail(promotion[1], "does not belong")
	s.mustRun("test ! -e " + data + "/drill")
	s.placeholders["CREDENTIAL"] = filepath.Join(primary.dir, "force-new.credential")
	o := &outcome{began: time.Now(), served: true, symptom: "DRILL"}
	s.mustRun(promotion[1])
	s.mustFail(strings.Replace(promotion[1], "--drill", "--primary-is-fenced", 1), "never becomes production")
	s.mustFail("cryptoserved cluster force-new --config FILE --credential CREDENTIAL", "never becomes production")
	s.follow(promotion[1:], standby)
	o.recoveryTime = time.Since(o.began)
	s.checkDrill(standby)
	s.mustRun("cryptoserve backup restore BACKUP --confirm BACKUP --reason practice")
	s.decryptSamples()
	s.until(func() bool { // the guard for unseen writes rejects it first
		return s.tryRun("cryptoserve cluster rotate-master-key") != nil && strings.Contains(s.output, "runs a drill")
	})
	s.mustRun("cryptoserve backup schedule --every 1h --target local")
	s.mustRun("cryptoserve key create practice --context general --algorithm Ed25519")
	s.until(func() bool { return s.tryRun("cryptoserve backup create --output json") == nil }) // the schedule may run
	practice := field(s.t, s.output, "backup")
	s.until(func() bool {
		return s.tryRun("cryptoserve status") == nil && !strings.Contains(s.output, "keys-not-backed-up")
	})

	s.target = primary
	s.mustRun(fmt.Sprintf("cp %s/drill/drill-backups/* %s/backups", data, primary.dir))
	s.mustFail("cryptoserve backup rehearse "+practice, "only a drill can use it")
	s.mustRun("cryptoserve status && cryptoserve backup list")
	for _, text := range []string{"DRILL", "split-brain", "superseded", practice} {
		if strings.Contains(s.output, text) {
			s.t.Errorf("production reports %s:\n%s", text, s.output)
		}
	}
	s.follow(s.endOfDrill(standby)[:2], standby)

	s.practiceSiteRestore(spare)
	s.target = primary
	s.signIn("rescuer")
	if s.mustRun(listShared); s.output != shared {
		s.t.Errorf("the drills changed production's files from\n%s\nto\n%s", shared, s.output)
	}
	s.follow(s.endOfDrill(standby)[2:], standby)
	s.awaitReplication(standby)
	s.stop(standby) // the final check decrypts on every running node
	return o
}

func (s *site) practiceSiteRestore(m *host) {
	s.t.Helper()
	s.placeholders["FILE"] = m.config()
	s.mustFail("cryptoserved restore --config FILE --drill missing.csbackup", "missing.csbackup")
	s.mustFail("cryptoserved serve --config FILE", "unfinished drill")
	s.mustFail("cryptoserved recover --config FILE BACKUP", "a drill cannot store keys")
	s.mustFail("cryptoserved restore --config FILE BACKUP", "never becomes production")
	s.follow(sectionCommands(s.t, "drill", "Practice a site restore"), m)
	s.target = m
	s.signIn("rescuer")
	s.mustRun(fmt.Sprintf("cryptoserve passwd --current-file <(printf '%s') --password-file <(printf 'a password of their own')", password))
	s.checkDrill(m)
	s.follow(s.endOfDrill(m)[:2], m)
}

// drillWithAuditHistory runs a drill on a stopped standby that has served clients. The drill's new audit log is shorter
// than the standby's, which must not be reported as tampering.
func (s *site) drillWithAuditHistory(standby *host) {
	s.t.Helper()
	production := s.target
	s.follow(runbookCommands(s.t, "drill"), standby)
	s.target = standby

	s.exportEvidence("drill-evidence", true) // waits for a checkpoint
	s.awaitFinding("DRILL", true)
	if strings.Contains(s.output, "audit-log-changed") {
		s.t.Errorf("the drill reports its new audit log as changed:\n%s", s.output)
	}

	s.follow(s.endOfDrill(standby)[:2], standby)
	s.target = production
}

// endOfDrill returns the runbook's commands that end the drill on a host.
func (s *site) endOfDrill(m *host) []string {
	commands := sectionCommands(s.t, "drill", "End the drill")
	for i := range commands {
		commands[i] = strings.ReplaceAll(commands[i], "/var/lib/cryptoserve", filepath.Join(m.dir, "data"))
	}
	return commands
}

// checkDrill directs the operator's commands to a drill, and checks its labels and restrictions.
func (s *site) checkDrill(m *host) {
	s.t.Helper()
	s.target = m
	s.follow(sectionCommands(s.t, "drill", "Check the result"), m)
	page := fmt.Sprintf("curl -sL --noproxy '*' --cacert %s/ca.pem https://%s/console/", s.hosts[0].dir, m.api)
	pack := fmt.Sprintf("cryptoserve audit report --from 2020-01-01 --out %[1]s/pack; cat %[1]s/pack/report.html", m.dir)
	for _, c := range []struct{ command, want string }{
		{"cryptoserve status --setup " + m.dir + "/data/setup.json", "DRILL"},
		{"cryptoserve status --output json", `"drill": true`},
		{"cryptoserve cluster status", "DRILL"},
		{"cryptoserve doctor", "DRILL"},
		{"cryptoserved doctor --config FILE", "DRILL"},
		{page, "DRILL"},
		{page + "no-such-page", "DRILL"},
		{pack, "DRILL"},
		{"cryptoserved audit print " + m.dir + "/data/drill/audit", "node.drill"},
		{"cryptoserve backup create --target local", "drill-private"},
		{"cryptoserve cluster invite", "runs a drill"},
	} {
		if err := s.tryRun(c.command); !strings.Contains(s.output, c.want) {
			s.t.Errorf("%s: got %v, want %q in:\n%s", c.command, err, c.want, s.output)
		}
	}
}
