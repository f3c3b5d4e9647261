package drills

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/credentials"
	"cryptoserve/api/wire"
)

// standbySite switches over to a standby and back, promotes the standby after the loss of the primary, and fails back.
// One application credential is used throughout.
func standbySite(s *site) *outcome {
	primary, standby := s.hosts[0], s.newHost()
	withOldLogin := s.saveLogin(primary)
	s.prepare(standby)
	join := sectionCommands(s.t, "standby", "Failback")
	s.follow(join, standby)

	planned := sectionCommands(s.t, "standby", "Planned switchover")
	s.mustRun(planned[0])
	switchover := planned[1:]
	s.switchOver(switchover, standby)
	s.follow(switchover, standby) // repeating it must not swap the roles again
	s.awaitHealthyVoters(1)
	s.encryptSamples("at the standby site")
	s.target = primary
	s.mustFail("cryptoserve context list", "standby")
	s.mustRun(withOldLogin) // learns the new site from the former primary
	s.target = standby
	s.switchOver(switchover, primary)

	s.mustRun("cryptoserve context rotate user-pii")
	s.encryptSamples("under a rotated key")
	s.awaitReplication(standby)
	s.stop(standby)
	s.placeholders["FILE"] = standby.config()
	s.placeholders["CREDENTIAL"] = filepath.Join(primary.dir, "force-new.credential")
	s.drillWithAuditHistory(standby)
	promotion := sectionCommands(s.t, "standby", "Emergency promotion")
	s.mustFail(promotion[1], "is reachable")

	s.kill(primary)
	away := filepath.Join(s.dir, "lost-hsm")
	s.must(os.Rename(filepath.Join(primary.dir, "token"), away))
	s.mustFail("cryptoserved cluster force-new --config FILE --credential CREDENTIAL", "cluster promote")
	s.mustFail(strings.TrimSuffix(promotion[1], " --primary-is-fenced"), "last contact with the primary: 2")
	o := &outcome{began: time.Now()}
	o.symptom, _, _ = strings.Cut(s.output, "\n")
	s.mustRun(promotion[1]) // the runbook then repeats it, as after an interruption
	s.follow(promotion, standby)
	s.target = standby
	s.decryptSamples()
	o.recoveryTime = time.Since(o.began)
	s.encryptSamples("after the promotion")
	s.mustRun(withOldLogin)
	s.mustRun(withOldLogin) // the promoted node, which lists no other members, must stay in the login

	// A primary that returns with its data stops serving, and changes nothing in the new cluster.
	s.must(os.Rename(away, filepath.Join(primary.dir, "token")))
	s.start(primary)
	s.awaitSuperseded(primary)
	s.target = standby
	s.kill(primary)

	rebuilt := s.newHost()
	s.prepare(rebuilt)
	s.follow(join, rebuilt)
	s.switchOver(switchover, rebuilt)
	s.stop(standby) // the final check decrypts on every running node
	return o
}

// saveLogin saves a login that names only one node, and returns a command that uses nothing but that login.
func (s *site) saveLogin(m *host) string {
	s.t.Helper()
	ca, err := os.ReadFile(filepath.Join(m.dir, "ca.pem"))
	s.must(err)
	token, err := credentials.LoadApp(s.session)
	s.must(err)
	store := credentials.Store{Dir: s.t.TempDir()}
	s.must(credentials.Save(store.SessionPath(), credentials.Session{
		Server: "https://" + m.api, CA: string(ca), Token: token.AccessToken,
	}))
	return "env -i CRYPTOSERVE_HOME=" + store.Dir + " " + filepath.Join(bin, "cryptoserve") + " context list"
}

// switchOver runs a runbook's switchover command for a standby, which then receives the operator's commands.
func (s *site) switchOver(commands []string, to *host) {
	s.t.Helper()
	s.awaitReplication(to)
	s.placeholders["NODES"] = to.name
	s.follow(commands, to)
	s.target = to
	s.awaitHealthyVoters(1)
}

// awaitReplication waits until a standby has applied every write that was acknowledged before the call.
func (s *site) awaitReplication(standby *host) {
	s.t.Helper()
	var committed uint64
	s.until(func() bool {
		var status wire.Cluster
		if s.tryRun("cryptoserve cluster status --output json") != nil {
			return false
		}
		s.must(json.Unmarshal([]byte(s.output), &status))
		if committed == 0 {
			self := slices.IndexFunc(status.Members, func(m wire.ClusterMember) bool { return m.ID == status.Node })
			committed = status.Members[self].Now.Applied
		}
		return slices.ContainsFunc(status.Members, func(m wire.ClusterMember) bool {
			n := m.Now
			return m.Name == standby.name && n != nil && n.Healthy && n.Lag != nil && n.Applied >= committed
		})
	})
}

// mustFail runs an operator command that must fail with the given text in its output.
func (s *site) mustFail(c, text string) {
	s.t.Helper()
	if err := s.tryRun(c); err == nil || !strings.Contains(s.output, text) {
		s.t.Fatalf("%s: got %v, want a failure with %q:\n%s", c, err, text, s.output)
	}
}
