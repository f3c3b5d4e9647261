package drills

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"cryptoserve/tools/testenv"
)

func (s *site) start(machines ...*machine) {
	s.t.Helper()
	for _, m := range machines {
		s.launch(m, "serve", "--config", m.config())
	}
}

// audited checks that a node's audit log has a record of an action.
func (s *site) audited(m *machine, action string) {
	s.t.Helper()
	s.types("cryptoserved audit print " + filepath.Join(m.dir, "audit"))
	if !strings.Contains(s.said, `"`+action+`"`) {
		s.t.Errorf("%s has no audit record of %s", m.name, action)
	}
}

// stopEarly stops the third node and lets the log of the others grow beyond what it can vouch for.
func (s *site) stopEarly() {
	s.t.Helper()
	s.stop(s.machines[2])
	s.seal("while one is stopped")
	s.ticks()
}

// plannedShutdown shuts down the cluster twice: with all nodes running, and with one stopped earlier.
func plannedShutdown(s *site) *outcome {
	one, two, three := s.machines[0], s.machines[1], s.machines[2]
	s.follow("planned-shutdown", one)
	for _, m := range s.machines {
		s.ended(m)
		s.audited(m, "cluster.shutdown")
	}
	o := &outcome{began: time.Now(), saw: "stopping"}
	s.start(three, two)
	s.ready(three)
	s.ready(two)
	s.start(one)
	s.ready(one)
	s.whole()
	o.back = time.Since(o.began)

	s.stopEarly()
	if s.tries("cryptoserve cluster shutdown --yes") == nil || strings.Count(s.said, "NOT CONFIRMED") != 1 {
		s.t.Fatalf("the stopped node is not reported: %s", s.said)
	}
	s.ended(one)
	s.ended(two)
	s.start(three, one)
	s.ready(three)
	s.ready(one)
	return o
}

// quorumBlocked stops the nodes one by one, starts the first and the last, and runs what the status says.
func quorumBlocked(s *site) *outcome {
	one, two, three := s.machines[0], s.machines[1], s.machines[2]
	s.stopEarly()
	s.stop(two)
	s.stop(one)
	o := &outcome{began: time.Now()}
	s.start(one, three)
	offered := regexp.MustCompile(`'(` + commands(s.t, "quorum-blocked")[0] + ` --socket [^']+)'`)
	s.until(func() bool {
		return s.tries("cryptoserve status") != nil && offered.MatchString(s.said) && !strings.Contains(s.said, "no-majority")
	})
	if strings.Contains(s.said, "keys-not-backed-up") {
		s.t.Errorf("a stale node reports on backups: %s", s.said)
	}
	o.saw = offered.FindStringSubmatch(s.said)[1]
	s.types(o.saw)
	s.ready(one)
	s.ready(three)
	s.audited(one, "cluster.resume")
	s.start(two)
	s.ready(two)
	s.whole()
	o.back = time.Since(o.began)
	return o
}

// TestSplitBrain starts the previous cluster beside one that force-new created. Both must report it.
func TestSplitBrain(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	s := newSite(t, 3, "")
	forced := s.machines[0]
	s.types("cryptoserve cluster shutdown --yes")
	for _, m := range s.machines {
		s.ended(m)
	}
	s.types("cryptoserved cluster force-new --config " + forced.config() +
		" --credential " + filepath.Join(forced.dir, "force-new.credential"))
	s.start(s.machines...)
	for _, s.at = range s.machines {
		s.until(func() bool { return s.tries("cryptoserve status") == nil && strings.Contains(s.said, "split-brain") })
	}
}
