package drills

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"cryptoserve/tools/dev/compat"
)

// buildPreviousRelease builds the daemon of the previous release.
func buildPreviousRelease(t *testing.T) string {
	t.Helper()
	path, err := compat.Daemon(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// rollBackUpgrade upgrades all nodes to the current build, one at a time, and then rolls back to the previous release.
// It replaces the binaries itself; installtest follows the runbook with apt.
func rollBackUpgrade(s *site) *outcome {
	s.placeholders["PREVIOUS"] = s.hosts[0].program
	for _, m := range s.hosts {
		s.stop(m)
		m.program = filepath.Join(m.dir, "cryptoserved")
		s.mustRun(fmt.Sprintf("install -m 755 %s %s", filepath.Join(bin, "cryptoserved"), m.program))
		s.launch(m, "serve", "--config", m.config())
		s.awaitReady(m)
		s.awaitHealthy()
	}
	s.encryptSamples("with the new program")
	o := &outcome{began: time.Now(), served: true, symptom: "upgrade-not-finalised"}
	s.until(func() bool { return s.tryRun("cryptoserve status | grep "+o.symptom) == nil })
	for i, m := range s.hosts {
		s.target = s.hosts[(i+1)%len(s.hosts)]
		s.stop(m)
		s.placeholders["BINARY"] = m.program
		s.follow([]string{"install -m 755 PREVIOUS BINARY", "cryptoserved serve --config FILE"}, m)
		s.awaitHealthy()
		s.encryptSamples("on the way back")
	}
	o.recoveryTime = time.Since(o.began)
	return o
}
