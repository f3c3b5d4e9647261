package drills

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/softhsm"
	"cryptoserve/tools/dev/testenv"
)

// TestInterruptedRunbooks simulates a power failure at each step of the long-running runbook commands, and then repeats
// the command.
func TestInterruptedRunbooks(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	s := newSite(t, 1, "")
	first := s.hosts[0]
	s.encryptSamples("before")
	s.interruptRotation(first)
	s.decryptSamples()

	second := s.newHost()
	s.prepare(second)
	s.interruptJoin(second)
	s.awaitHealthy()
	s.encryptSamples("with two nodes")
	s.decryptSamples()

	spare := s.newHost()
	s.joinWithHSMCopy(spare)
	s.awaitHealthy()
	s.interruptRemoval(first, spare)

	s.addRescuer()
	s.interruptLiveRestore(first)
	s.decryptSamples()

	s.interruptAccessRecovery(second)
	s.awaitHealthy()
	s.mustRun("cryptoserve incident recovery dave --yes") // nobody knows of it any more
	s.awaitStatus("dave in default, disabled")

	s.kill(second)
	s.interruptForceNew(first)
	s.awaitHealthy()
	s.decryptSamples()

	s.mustRun(fmt.Sprintf("cryptoserve backup create && cp $(ls -t %s/backups/* | head -1) %s/b.csbackup", first.dir, s.dir))
	s.kill(first)
	third := s.newHost()
	s.prepare(third)
	s.mustRun(fmt.Sprintf("rm -r %[2]s/token && cp -r %[1]s/token* %[2]s", first.dir, third.dir))
	s.interruptRestore(third, filepath.Join(s.dir, "b.csbackup"))
	s.target = third
	s.signInAgain("rescuer")
	s.awaitHealthy()
	s.decryptSamples()
}

// interruptRotation interrupts key rotations and encrypts with the new keys.
func (s *site) interruptRotation(m *host) {
	s.t.Helper()
	for _, wait := range []string{"0.02", "0.04", "0.08"} {
		s.mustRun(fmt.Sprintf("timeout 1 cryptoserve context rotate user-pii & sleep %s; kill -9 %d; wait",
			wait, m.running.Cmd.Process.Pid))
		s.kill(m)
		s.launch(m, "serve", "--config", m.config())
		s.awaitReady(m)
		s.encryptSamples("after a rotation that was cut off") // which rotates again
	}
}

// interruptJoin interrupts the join of a host.
func (s *site) interruptJoin(m *host) {
	s.t.Helper()
	store, err := softhsm.Open(filepath.Join(m.dir, "token"))
	s.must(err)
	s.must(store.Sync()) // a token from softhsm2-util has no copy of the file that its first login rewrites

	s.mustRun("cryptoserve cluster invite")
	join := []string{"join", "--config", m.config(), s.placeholders["CODE"]}
	progress, node := filepath.Join(m.dir, "data", "join.json"), filepath.Join(m.dir, "data", "node.json")
	for _, step := range []string{`"code"`, `"asked"`, `"request"`} {
		s.killWhen(m, func() bool { return fileContains(progress, step) }, join...)
	}

	s.launch(m, join...)
	s.placeholders["JOIN"] = s.awaitLine(m, "join ")
	shown := s.awaitLine(m, "fingerprint ")
	s.placeholders["FINGERPRINT"] = shown
	s.kill(m) // after the approval, the join could finish before it is killed
	s.mustRun("cryptoserve cluster approve JOIN FINGERPRINT")

	s.killAtHSMCall(m, "C_WrapKey", join...) // the HSM has unverified cluster keys
	if !strings.Contains(m.log.String(), "fingerprint "+shown) {
		s.t.Errorf("the resumed join does not show the fingerprint %s:\n%s", shown, &m.log)
	}

	left, err := os.ReadFile(progress)
	s.must(err)
	s.killWhen(m, func() bool { return fileContains(progress, `"complete"`) || fileContains(node, "{") }, join...)
	s.killWhen(m, func() bool { return fileContains(node, "{") }, join...)
	s.must(os.WriteFile(progress, left, 0o600)) // as if it had been cut before its last step
	s.launch(m, join...)
	s.awaitLine(m, "joined")
	s.awaitExit(m)
	s.launch(m, "serve", "--config", m.config())
	s.awaitReady(m)
}

// interruptAccessRecovery interrupts the recovery of operator access.
func (s *site) interruptAccessRecovery(m *host) {
	s.t.Helper()
	s.stop(m)
	for wait := 200 * time.Millisecond; ; wait *= 2 {
		s.launch(m, "recover-access", "--config", m.config())
		select {
		case code, ok := <-m.running.Lines:
			if !ok {
				s.t.Fatalf("no access was recovered:\n%s", &m.log)
			}
			s.awaitExit(m)
			s.must(os.WriteFile(filepath.Join(s.dir, "code"), []byte(code), 0o600))
			s.launch(m, "serve", "--config", m.config())
			s.awaitReady(m)
			s.mustRun(fmt.Sprintf("cryptoserve invitation accept dave --code-file %s/code --password-file <(printf '%s')", s.dir, password))
			return
		case <-time.After(wait):
			s.kill(m)
		}
	}
}

// interruptForceNew interrupts forcing a new cluster.
func (s *site) interruptForceNew(m *host) {
	s.t.Helper()
	s.kill(m)
	force := []string{"cluster", "force-new", "--config", m.config(), "--credential", filepath.Join(m.dir, "force-new.credential")}
	snapshots := func() int {
		list, err := filepath.Glob(filepath.Join(m.dir, "raft", "snapshots", "*"))
		s.must(err)
		return len(list)
	}
	before := snapshots()
	for wait := 50 * time.Millisecond; wait < time.Second; wait *= 2 {
		end := time.Now().Add(wait)
		s.killWhen(m, func() bool { return snapshots() > before || time.Now().After(end) }, force...)
	}
	err := s.tryRun("cryptoserved " + strings.Join(force, " "))
	if err != nil && !strings.Contains(s.output, "still has a quorum") { // which it says when it had ended
		s.t.Fatalf("force a new cluster: got %v, want success or a report that quorum remains: %s", err, s.output)
	}
	s.launch(m, "serve", "--config", m.config())
	s.awaitReady(m)
}

// interruptRestore interrupts a restore on a host with the HSM of the old site.
func (s *site) interruptRestore(m *host, backup string) {
	s.t.Helper()
	data := filepath.Join(m.dir, "data")
	unfinished := filepath.Join(data, "node.json.unfinished")
	restore := []string{"restore", "--config", m.config(), backup}
	finished := func() bool { return fileContains(filepath.Join(data, "node.json"), "{") } // a kill can come late
	for _, step := range []string{unfinished, filepath.Join(data, "raft", "raft.db"), filepath.Join(data, "force-new.credential")} {
		s.killWhen(m, func() bool { return fileContains(step, "") || finished() }, restore...)
	}
	if !finished() {
		s.launch(m, restore...)
		s.awaitLine(m, "restored")
		s.awaitExit(m)
	}

	made, err := os.ReadFile(filepath.Join(data, "node.json"))
	s.must(err)
	s.must(os.WriteFile(unfinished, made, 0o600)) // as if it had been cut before its last step
	s.mustRun("cryptoserved " + strings.Join(restore, " "))
	if !strings.Contains(s.output, "start the node") || fileContains(unfinished, "") {
		s.t.Errorf("after a restore that had ended it says %q", s.output)
	}
	s.launch(m, "serve", "--config", m.config())
	s.awaitReady(m)
}

// killWhen starts a process and kills it when it reaches a step.
func (s *site) killWhen(m *host, there func() bool, args ...string) {
	s.t.Helper()
	s.launch(m, args...)
	s.awaitAndKill(m, there)
}

// killAtHSMCall starts a process and kills it while it is blocked before its first call of a SoftHSM2 function.
func (s *site) killAtHSMCall(m *host, function string, args ...string) {
	s.t.Helper()
	module, err := softhsm.Library()
	s.must(err)
	calls := filepath.Join(s.t.TempDir(), "calls")
	shim := hsmtest.Shim(s.t, module, hsmtest.LogsCalls(calls), hsmtest.Returns(function, hsmtest.Hang, 0, 0))

	cmd := exec.Command(filepath.Join(bin, "cryptoserved"), args...)
	cmd.Env = append(os.Environ(), softhsm.LibraryEnv+"="+shim)
	if s.stdin != nil {
		cmd.Stdin = strings.NewReader(s.stdin())
	}
	cmd.Stdout, cmd.Stderr = &m.log, &m.log
	m.running, err = programs.Start(cmd)
	s.must(err)
	s.t.Cleanup(func() { s.kill(m) })

	s.awaitAndKill(m, func() bool { return fileContains(calls, function+"\n") })
}

// awaitAndKill kills the host's process when it reaches a step.
func (s *site) awaitAndKill(m *host, there func() bool) {
	s.t.Helper()
	for end := time.Now().Add(stepTimeout); !there(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("%v does not come so far:\n%s", m.running.Cmd.Args, &m.log)
		}
	}
	s.kill(m)
}

// fileContains reports whether there is a file with a text in it.
func fileContains(path, text string) bool {
	raw, err := os.ReadFile(path)
	return err == nil && bytes.Contains(raw, []byte(text))
}
