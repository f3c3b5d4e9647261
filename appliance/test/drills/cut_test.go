package drills

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/tools/testenv"
)

// TestDrillsCutOff cuts the power at the steps of each long command that the pages have typed, and types the same again: one disaster in the
// middle of another.
func TestDrillsCutOff(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	s := newSite(t, 1, "")
	first := s.machines[0]
	s.seal("before")
	s.rotateCutOff(first)
	s.opens()

	second := s.newMachine()
	s.prepare(second)
	s.joinCutOff(second)
	s.whole()
	s.seal("with two nodes")
	s.opens()

	spare := s.newMachine()
	s.copyTo(spare)
	s.whole()
	s.removeCutOff(first, spare)

	s.addRescuer()
	s.goBackCutOff(first)
	s.opens()

	s.recoverCutOff(second)
	s.whole()
	s.types("cryptoserve incident recovery dave --yes") // nobody knows of it any more
	s.sees("dave in default, disabled")

	s.cut(second)
	s.forceNewCutOff(first)
	s.whole()
	s.opens()

	s.types(fmt.Sprintf("cryptoserve backup create && cp $(ls -t %s/backups/* | head -1) %s/b.csbackup", first.dir, s.dir))
	s.cut(first)
	third := s.newMachine()
	s.prepare(third)
	s.types(fmt.Sprintf("rm -r %[2]s/token && cp -r %[1]s/token* %[2]s", first.dir, third.dir))
	s.restoreCutOff(third, filepath.Join(s.dir, "b.csbackup"))
	s.at = third
	s.signInAgain("rescuer")
	s.whole()
	s.opens()
}

// rotateCutOff gives a context new keys, and encrypts with them.
func (s *site) rotateCutOff(m *machine) {
	s.t.Helper()
	for _, wait := range []string{"0.02", "0.04", "0.08"} {
		s.types(fmt.Sprintf("timeout 1 cryptoserve context rotate user-pii & sleep %s; kill -9 %d; wait", wait, m.running.Process.Pid))
		s.cut(m)
		s.launch(m, "serve", "--config", m.config())
		s.ready(m)
		s.seal("after a rotation that was cut off") // which rotates again
	}
}

// joinCutOff has a machine join.
func (s *site) joinCutOff(m *machine) {
	s.t.Helper()
	s.types("cryptoserve cluster invite")
	join := []string{"join", "--config", m.config(), s.filled["CODE"]}
	progress, node := filepath.Join(m.dir, "data", "join.json"), filepath.Join(m.dir, "data", "node.json")
	for _, step := range []string{`"code"`, `"asked"`, `"request"`} {
		s.cutWhen(m, func() bool { return has(progress, step) }, join...)
	}
	s.launch(m, join...)
	s.approve(m)
	shown := s.filled["FINGERPRINT"]
	s.cut(m)
	s.launch(m, join...)
	if again := s.line(m, "fingerprint "); again != shown {
		s.t.Errorf("the fingerprint was %s and is %s", shown, again)
	}
	s.cut(m)
	s.cutWhen(m, func() bool { return has(progress, `"complete"`) }, join...)
	left, err := os.ReadFile(progress)
	s.must(err)
	s.cutWhen(m, func() bool { return has(node, "{") }, join...)
	s.must(os.WriteFile(progress, left, 0o600)) // as if it had been cut before its last step
	s.launch(m, join...)
	s.line(m, "joined")
	s.ended(m)
	s.launch(m, "serve", "--config", m.config())
	s.ready(m)
}

// recoverCutOff lets a new operator in on the machine of a node.
func (s *site) recoverCutOff(m *machine) {
	s.t.Helper()
	s.stop(m)
	for wait := 200 * time.Millisecond; ; wait *= 2 {
		s.launch(m, "recover-access", "--config", m.config())
		select {
		case code, ok := <-m.out:
			if !ok {
				s.t.Fatalf("no access was recovered:\n%s", &m.log)
			}
			s.ended(m)
			s.must(os.WriteFile(filepath.Join(s.dir, "code"), []byte(code), 0o600))
			s.launch(m, "serve", "--config", m.config())
			s.ready(m)
			s.types(fmt.Sprintf("cryptoserve invitation accept dave --code-file %s/code --password-file <(printf '%s')", s.dir, password))
			return
		case <-time.After(wait):
			s.cut(m)
		}
	}
}

// forceNewCutOff has a node go on alone.
func (s *site) forceNewCutOff(m *machine) {
	s.t.Helper()
	s.cut(m)
	force := []string{"cluster", "force-new", "--config", m.config(), "--credential", filepath.Join(m.dir, "force-new.credential")}
	snapshots := func() int {
		list, err := filepath.Glob(filepath.Join(m.dir, "raft", "snapshots", "*"))
		s.must(err)
		return len(list)
	}
	before := snapshots()
	for wait := 50 * time.Millisecond; wait < time.Second; wait *= 2 {
		end := time.Now().Add(wait)
		s.cutWhen(m, func() bool { return snapshots() > before || time.Now().After(end) }, force...)
	}
	err := s.tries("cryptoserved " + strings.Join(force, " "))
	if err != nil && !strings.Contains(s.said, "start this node as usual") { // which it says when it had ended
		s.t.Fatalf("%v: %s", err, s.said)
	}
	s.launch(m, "serve", "--config", m.config())
	s.ready(m)
}

// restoreCutOff makes a new site on a machine with the token of an old one.
func (s *site) restoreCutOff(m *machine, backup string) {
	s.t.Helper()
	data := filepath.Join(m.dir, "data")
	unfinished := filepath.Join(data, "node.json.unfinished")
	restore := []string{"restore", "--config", m.config(), backup}
	for _, step := range []string{unfinished, filepath.Join(data, "raft", "raft.db"), filepath.Join(data, "force-new.credential")} {
		s.cutWhen(m, func() bool { return has(step, "") }, restore...)
	}
	s.launch(m, restore...)
	s.line(m, "restored")
	s.ended(m)
	made, err := os.ReadFile(filepath.Join(data, "node.json"))
	s.must(err)
	s.must(os.WriteFile(unfinished, made, 0o600)) // as if it had been cut before its last step
	s.types("cryptoserved " + strings.Join(restore, " "))
	if !strings.Contains(s.said, "start the node") || has(unfinished, "") {
		s.t.Errorf("after a restore that had ended it says %q", s.said)
	}
	s.launch(m, "serve", "--config", m.config())
	s.ready(m)
}

// cutWhen starts a program and cuts it as soon as it has come to a step, or has ended.
func (s *site) cutWhen(m *machine, there func() bool, args ...string) {
	s.t.Helper()
	s.launch(m, args...)
	for end := time.Now().Add(patience); !there(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("%v does not come so far:\n%s", args, &m.log)
		}
	}
	s.cut(m)
}

// has reports whether there is a file with a text in it.
func has(path, text string) bool {
	raw, err := os.ReadFile(path)
	return err == nil && bytes.Contains(raw, []byte(text))
}
