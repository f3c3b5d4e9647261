package drills

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"cryptoserve/tools/testenv"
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

// TestSplitBrain starts the previous cluster beside one that force-new created. Both must report it.
func TestSplitBrain(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	s := newSite(t, 3, "")
	forced := s.hosts[0]
	s.mustRun("cryptoserve cluster shutdown --yes")
	for _, m := range s.hosts {
		s.awaitExit(m)
	}
	s.mustRun("cryptoserved cluster force-new --config " + forced.config() +
		" --credential " + filepath.Join(forced.dir, "force-new.credential"))
	s.start(s.hosts...)
	for _, s.target = range s.hosts {
		s.until(func() bool { return s.tryRun("cryptoserve status") == nil && strings.Contains(s.output, "split-brain") })
	}
}
