package drills

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

func (s *site) start(machines ...*host) {
	s.t.Helper()
	for _, m := range machines {
		s.launch(m, "serve", "--config", m.config())
	}
}

// audited checks that a node's audit log has a record of an action.
func (s *site) audited(m *host, action string) {
	s.t.Helper()
	s.mustRun("cryptoserved audit print " + filepath.Join(m.dir, "audit"))
	if !strings.Contains(s.output, `"`+action+`"`) {
		s.t.Errorf("%s has no audit record of %s", m.name, action)
	}
}

// stopEarly stops the third node and lets the log of the others grow beyond what it can vouch for.
func (s *site) stopEarly() {
	s.t.Helper()
	s.stop(s.hosts[2])
	s.encryptSamples("while one is stopped")
	s.awaitLogProgress()
}

// plannedShutdown shuts down the cluster twice: with all nodes running, and with one stopped earlier.
func plannedShutdown(s *site) *outcome {
	one, two, three := s.hosts[0], s.hosts[1], s.hosts[2]
	s.followRunbook("planned-shutdown", one)
	for _, m := range s.hosts {
		s.awaitExit(m)
		s.audited(m, "cluster.shutdown")
	}
	o := &outcome{began: time.Now(), symptom: "stopping"}
	s.start(three, two)
	s.awaitReady(three)
	s.awaitReady(two)
	s.start(one)
	s.awaitReady(one)
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)

	s.stopEarly()
	if s.tryRun("cryptoserve cluster shutdown --yes") == nil || strings.Count(s.output, "NOT CONFIRMED") != 1 {
		s.t.Fatalf("the stopped node is not reported: %s", s.output)
	}
	s.awaitExit(one)
	s.awaitExit(two)
	s.start(three, one)
	s.awaitReady(three)
	s.awaitReady(one)
	return o
}

// quorumBlocked stops the nodes one by one, starts the first and the last, and runs what the status says.
func quorumBlocked(s *site) *outcome {
	one, two, three := s.hosts[0], s.hosts[1], s.hosts[2]
	s.stopEarly()
	s.stop(two)
	s.stop(one)
	o := &outcome{began: time.Now()}
	s.start(one, three)
	offered := regexp.MustCompile(`'(` + runbookCommands(s.t, "quorum-blocked")[0] + ` --socket [^']+)'`)
	s.until(func() bool {
		return s.tryRun("cryptoserve status") != nil && offered.MatchString(s.output) && !strings.Contains(s.output, "no-majority")
	})
	if strings.Contains(s.output, "keys-not-backed-up") {
		s.t.Errorf("a stale node reports on backups: %s", s.output)
	}
	o.symptom = offered.FindStringSubmatch(s.output)[1]
	s.mustRun(o.symptom)
	s.awaitReady(one)
	s.awaitReady(three)
	s.audited(one, "cluster.resume")
	s.start(two)
	s.awaitReady(two)
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	return o
}

// TestSplitBrain starts the previous cluster beside one that force-new created. The previous cluster must stop serving
// until an operator reinstates it. Both clusters must then report the split brain.
func TestSplitBrain(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	s := newSite(t, 3, "")
	forced, two, three := s.hosts[0], s.hosts[1], s.hosts[2]
	s.mustRun("cryptoserve cluster shutdown --yes")
	for _, m := range s.hosts {
		s.awaitExit(m)
	}
	forceNew := "cryptoserved cluster force-new --credential " + filepath.Join(forced.dir, "force-new.credential") + " --config "
	s.mustRun(forceNew + forced.config())
	s.start(forced, two)
	s.awaitSuperseded(two)

	// The second node stays stopped after a restart, and tells the third, which never meets the forced node.
	s.stop(forced)
	s.kill(two)
	s.mustFail(forceNew+two.config(), "superseded")
	s.start(two, three)
	s.awaitSuperseded(two)
	s.awaitSuperseded(three)

	for _, m := range []*host{two, three} {
		s.stop(m)
		s.mustRun("cryptoserved cluster reinstate --config " + m.config())
		s.audited(m, "node.supersede")
		s.audited(m, "node.reinstate")
	}
	s.start(s.hosts...)
	for _, s.target = range s.hosts {
		s.until(func() bool { return s.tryRun("cryptoserve status") == nil && strings.Contains(s.output, "split-brain") })
	}
	s.decryptSamples()
}

// awaitSuperseded waits until a node reports that a promotion has stopped it, and checks that it rejects requests.
func (s *site) awaitSuperseded(m *host) {
	s.t.Helper()
	s.target = m
	s.until(func() bool {
		return s.tryRun("cryptoserve status") != nil && strings.Contains(s.output, "is superseded")
	})
	s.mustFail("cryptoserve context list", "another node was promoted")
}
