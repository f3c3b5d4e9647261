package drills

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"cryptoserve/engine/record/command"
	"cryptoserve/tools/compat"
)

// released builds the program of the last release.
func released(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "cryptoserved")
	if err := compat.Daemon(t.Context(), fmt.Sprint("v", command.Newest()-1), path); err != nil {
		t.Fatal(err)
	}
	return path
}

// upgradeUndone goes back to the released program after all nodes had today's, one after the other.
func upgradeUndone(s *site) *outcome {
	s.filled["FORMER"] = s.machines[0].program
	for _, m := range s.machines {
		s.stop(m)
		m.program = filepath.Join(m.dir, "cryptoserved")
		s.types(fmt.Sprintf("install -m 755 %s %s", filepath.Join(bin, "cryptoserved"), m.program))
		s.launch(m, "serve", "--config", m.config())
		s.ready(m)
		s.whole()
	}
	s.seal("with the new program")
	o := &outcome{began: time.Now(), served: true, saw: "upgrade-not-finalised"}
	s.until(func() bool { return s.tries("cryptoserve status | grep "+o.saw) == nil })
	for i, m := range s.machines {
		s.at = s.machines[(i+1)%len(s.machines)]
		s.stop(m)
		s.filled["PROGRAM"] = m.program
		s.follow("upgrade-undone", m)
		s.whole()
		s.seal("on the way back")
	}
	o.back = time.Since(o.began)
	return o
}
