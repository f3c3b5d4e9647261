package drills

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cryptoserve/softhsm"
	"cryptoserve/tools/dev/testenv"
)

// drill is a disaster recovery scenario. It starts with a populated three-node site and ends when the site serves again.
type drill func(s *site) *outcome

// outcome is what a drill measures.
type outcome struct {
	began        time.Time
	recoveryTime time.Duration // from the failure until the cluster has fully recovered
	symptom      string        // the symptom that the operator saw
	served       bool          // the other nodes served without interruption
}

// drills maps each page in docs/runbooks to its scenario.
var drills = map[string]drill{
	"expired-certificate": certificates,
	"enable-fips":         enableFIPS,
	"failed-node":         deadNode,
	"disk-full":           diskFull,
	"drill":               drillBesideProduction,
	"locked-out":          lockedOut,
	"lost-writes":         lostWrites,
	"failed-hsm":          lostHSM,
	"quorum-loss":         quorumLoss,
	"rolled-back-node":    rolledBackNode,
	"planned-shutdown":    plannedShutdown,
	"quorum-blocked":      quorumBlocked,
	"removed-node":        removedNode,
	"undo-restore":        undoRestore,
	"standby":             standbySite,
	"site-loss":           siteLoss,
	"all-hsms-lost":       allHSMsLost,
	"upgrade-rollback":    rollBackUpgrade,
	"migrate-hsm":         func(s *site) *outcome { return migratePilot(s, newLuna) },
}

// TestDrills runs each drill once.
func TestDrills(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	var mu sync.Mutex
	var table strings.Builder
	t.Cleanup(func() {
		t.Logf("\n%-18s %8s   %-6s %-12s %s\n%s", "runbook", "recovery", "served", "decrypts", "what the operator saw", &table)
	})
	for page, run := range drills {
		if testenv.Quick() && page == "upgrade-rollback" { // make verify-compat also upgrades a cluster and rolls a node back
			continue
		}

		t.Run(page, func(t *testing.T) {
			t.Parallel()
			nodes, program := 3, ""
			switch page {
			case "upgrade-rollback":
				program = buildPreviousRelease(t)
			case "lost-writes":
				nodes = 1
			case "migrate-hsm":
				nodes = 1 // a pilot
			case "standby", "drill":
				nodes = 1 // the lifecycle test covers a primary site of three nodes
			}
			s := newSite(t, nodes, program)
			s.encryptSamples("before")
			checkEvidence := func() {}
			if changesMembership[page] {
				checkEvidence = s.keepEvidence()
			}
			o := run(s)
			checkEvidence()
			s.decryptSamples()
			served := "no"
			if o.served {
				served = "yes"
			}
			mu.Lock()
			defer mu.Unlock()
			fmt.Fprintf(&table, "%-18s %6.1f s   %-6s %4d of %-4d %s\n", page, o.recoveryTime.Seconds(), served, len(s.samples), len(s.samples), o.symptom)
		})
	}
}

// deadNode replaces a host whose disk has failed.
func deadNode(s *site) *outcome {
	o := &outcome{began: time.Now(), served: true}
	dead := s.hosts[1]
	s.kill(dead)
	if err := os.RemoveAll(dead.dir); err != nil {
		s.t.Fatal(err)
	}
	s.encryptSamples("while one is away")
	o.symptom = s.awaitStatus("1 of 3|2 of 3")
	s.placeholders["NODE"] = dead.name
	fresh := s.newHost()
	s.prepare(fresh)
	s.followRunbook("failed-node", fresh)
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	s.rebuildDiverged(s.hosts[2])
	return o
}

// rebuildDiverged restarts a node as if an earlier run had found it diverged, and rebuilds it. The tests of package
// cluster cover the detection.
func (s *site) rebuildDiverged(m *host) {
	s.t.Helper()
	s.stop(m)
	if s.tryRun("cryptoserved cluster rebuild --config "+m.config()) == nil {
		s.t.Fatal("a healthy node was rebuilt")
	}
	s.write(m, "raft/diverged", "7\n")
	s.start(m)
	before := s.target
	s.target = m
	s.until(func() bool {
		return s.tryRun("cryptoserve status") != nil && strings.Contains(s.output, "cryptoserved cluster rebuild")
	})
	x := s.samples[0]
	if s.tryRun(fmt.Sprintf("cryptoserve decrypt --timeout 2s --context %s --token-file %s %s", x.context, s.appToken(), x.file)) == nil {
		s.t.Fatal("a diverged node decrypts")
	}
	s.target = before
	s.until(func() bool {
		return s.tryRun("cryptoserve cluster digest") != nil && strings.Contains(s.output, "different")
	})
	s.stop(m)
	s.follow(sectionCommands(s.t, "failed-node", "Rebuild a diverged node"), m)
	s.awaitHealthy()
	s.until(func() bool {
		return s.tryRun("cryptoserve cluster digest") == nil && strings.Contains(s.output, "equal")
	})
	s.mustRun("test -f " + filepath.Join(m.dir, "raft.diverged-*", "raft.db"))
}

// quorumLoss forces a new cluster from one of three nodes.
func quorumLoss(s *site) *outcome {
	left := s.hosts[0]
	credential := filepath.Join(s.dir, "force-new.credential")
	if err := os.Rename(filepath.Join(left.dir, "force-new.credential"), credential); err != nil {
		s.t.Fatal(err)
	}
	o := &outcome{began: time.Now()}
	for _, m := range s.hosts[1:] {
		s.kill(m)
		if err := os.RemoveAll(m.dir); err != nil {
			s.t.Fatal(err)
		}
	}
	o.symptom = s.awaitRejection()
	s.stop(left)
	s.placeholders["CREDENTIAL"] = credential
	commands := runbookCommands(s.t, "quorum-loss")
	s.follow(commands[:2], left)
	s.checkForceNewAdvice()
	s.follow(commands[2:], left)
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	return o
}

// checkForceNewAdvice checks that the output of force-new is also safe to follow on an isolated copy of a node.
func (s *site) checkForceNewAdvice() {
	s.t.Helper()
	advice := regexp.MustCompile(`If this node replaces the cluster, .*\nIf this is an isolated copy.* delete (.*promotion\.json) `)
	found := advice.FindStringSubmatch(s.output)
	if found == nil {
		s.t.Fatalf("force-new does not distinguish a survivor from a copy:\n%s", s.output)
	}

	_, err := os.Stat(found[1])
	s.must(err)
}

// lockedOut recovers access after the last operator has lost their only session.
func lockedOut(s *site) *outcome {
	o := &outcome{began: time.Now(), served: true}
	s.session = filepath.Join(s.dir, "ended")
	if err := os.WriteFile(s.session, []byte("cs_session_that_has_ended"), 0o600); err != nil {
		s.t.Fatal(err)
	}
	o.symptom = s.awaitRejection()
	s.session = ""
	s.stop(s.hosts[2])
	password := filepath.Join(s.dir, "password")
	if err := os.WriteFile(password, []byte("a password of their own"), 0o600); err != nil {
		s.t.Fatal(err)
	}
	s.placeholders["NAME"], s.placeholders["PASSWORD"] = "carol", password
	s.followRunbook("locked-out", s.hosts[2])
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	for _, m := range s.hosts { // everybody is told
		s.target = m
		s.mustRun("cryptoserve login --user NAME --password-stdin < PASSWORD")
		s.awaitStatus("access-recovered.*carol in default")
	}
	s.mustRun("cryptoserve invitation create --role operator --role owner")
	return o
}

// diskFull recovers from a core dump that leaves the audit disk without room for the next segment.
func diskFull(s *site) *outcome {
	testenv.Require(s.t, testenv.CanMount())
	m := s.hosts[2]
	s.stop(m)
	folder := filepath.Join(m.dir, "audit")
	if err := os.Remove(filepath.Join(folder, "audit-spare")); err != nil { // it became the newest segment
		s.t.Fatal(err)
	}
	s.smallDisk(folder, 48<<20)
	dump := filepath.Join(folder, "core.4711")
	if err := os.WriteFile(dump, make([]byte, 48<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		s.t.Fatalf("the disk is not full: %v", err)
	}
	o := &outcome{began: time.Now(), served: true}
	s.launch(m, "serve", "--config", m.config())
	s.awaitReady(m)
	s.target = m
	s.until(func() bool {
		return s.tryRun("cryptoserve status") == nil && strings.Contains(s.output, "audit-unavailable")
	})
	o.symptom = regexp.MustCompile("audit-unavailable: .*").FindString(s.output)
	s.encryptSamples("on a full disk")
	s.placeholders["DIRECTORY"], s.placeholders["UNNEEDED"] = folder, dump
	s.followRunbook("disk-full", m)
	s.until(func() bool {
		return s.tryRun("cryptoserve status") == nil && !strings.Contains(s.output, "audit-unavailable")
	})
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	return o
}

// smallDisk mounts a file system of the given size on a directory, preserving its contents.
func (s *site) smallDisk(folder string, bytes int) {
	s.t.Helper()
	saved := folder + ".saved"
	s.mustRun(fmt.Sprintf("mv %[1]s %[2]s && mkdir -m 700 %[1]s && mount -t tmpfs -o size=%[3]d,mode=700 tmpfs %[1]s && cp -a %[2]s/. %[1]s",
		folder, saved, bytes))
	s.t.Cleanup(func() {
		if out, err := exec.Command("umount", "--lazy", folder).CombinedOutput(); err != nil {
			s.t.Errorf("%v: %s", err, out)
		}
	})
}

// rolledBackNode rolls back one host while a second is down, and starts both without the third, which alone has the
// missing entries.
func rolledBackNode(s *site) *outcome {
	knows, forgot, away := s.hosts[0], s.hosts[1], s.hosts[2]
	older := filepath.Join(s.dir, "older")
	s.stop(forgot)
	s.mustRun(fmt.Sprintf("cp -a %s %s", forgot.dir, older))
	s.launch(forgot, "serve", "--config", forgot.config())
	s.awaitReady(forgot)
	s.awaitHealthy()
	s.awaitLogProgress()
	s.target = forgot
	s.encryptSamples("what its audit log forgets")
	s.until(func() bool { return s.cosigned(forgot) })
	s.target = knows
	s.kill(away)
	s.encryptSamples("while one is away")
	s.kill(forgot)
	s.kill(knows)
	s.mustRun(fmt.Sprintf("rm -r %[1]s && mv %[2]s %[1]s", forgot.dir, older))
	o := &outcome{began: time.Now()}
	for _, m := range []*host{forgot, away} {
		s.launch(m, "serve", "--config", m.config())
	}
	s.target = forgot
	s.until(func() bool {
		return s.tryRun("cryptoserve status") != nil && strings.Contains(s.output, "start "+knows.name)
	})
	o.symptom = "start " + knows.name
	s.followRunbook("rolled-back-node", knows)
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	s.restartAuditLog(forgot, knows)
	return o
}

// restartAuditLog does what security/audit.md says under "When a log was changed": the audit log was put back with the machine.
func (s *site) restartAuditLog(changed, knows *host) {
	s.t.Helper()
	says := func(m *host, text string) bool {
		s.target = m
		return s.tryRun("cryptoserve status") == nil && strings.Contains(s.output, text)
	}
	const ofItself, ofAnother = "This node's audit log is inconsistent", "Another node's audit log is inconsistent"
	s.until(func() bool { return says(changed, ofItself) })
	s.until(func() bool { return says(knows, ofAnother) })
	s.stop(changed)
	s.mustRun(fmt.Sprintf("mkdir %[1]s/evidence && mv %[1]s/audit/* %[1]s/evidence", changed.dir))
	s.launch(changed, "serve", "--config", changed.config())
	s.awaitReady(changed)
	s.awaitHealthy()
	s.target = changed
	s.until(func() bool { return s.cosigned(changed) })
	s.until(func() bool { return !says(changed, ofItself) })
}

// cosigned reports whether all nodes have cosigned a checkpoint that covers m's newest records. Requests must be
// directed to m.
func (s *site) cosigned(m *host) bool {
	s.t.Helper()
	identity, err := os.ReadFile(filepath.Join(m.dir, "node.json"))
	s.must(err)
	receipt := fmt.Sprintf("%s/[0-9]+/[0-9a-f]{64}", field(s.t, string(identity), "node_id"))
	return s.tryRun(fmt.Sprintf("cryptoserve audit proof $(cryptoserve audit search --limit 50 | grep -oE '%s' | head -n 1)", receipt)) == nil &&
		strings.Count(s.output, "/witness ") == len(s.hosts)
}

// awaitLogProgress lets the Raft log advance for a few seconds, because a node cannot detect a shorter rollback.
func (s *site) awaitLogProgress() {
	s.t.Helper()
	applied := regexp.MustCompile(`"applied": ([1-9]\d*)`) // an unreachable node has 0
	var first int
	s.until(func() bool {
		if s.tryRun("cryptoserve cluster status --output json") != nil {
			return false
		}
		now, err := strconv.Atoi(applied.FindStringSubmatch(s.output)[1])
		if err != nil {
			s.t.Fatal(err)
		}
		first = cmp.Or(first, now)
		return now > first+50
	})
}

// prepare gives a host a configuration file and an initialized, empty PKCS#11 token.
func (s *site) prepare(m *host) {
	s.t.Helper()
	store, err := softhsm.Create(filepath.Join(m.dir, "token"))
	s.must(err)
	s.write(m, "token.pin", "246810")
	s.write(m, "token.so-pin", "13579111")
	init := exec.Command("softhsm2-util", "--init-token", "--free", "--label", "cryptoserve", "--pin", "246810", "--so-pin", "13579111")
	init.Env = append(os.Environ(), store.Env()...)
	if out, err := init.CombinedOutput(); err != nil {
		s.t.Fatalf("make a token: %v\n%s", err, out)
	}
	s.write(m, "config.yaml", fmt.Sprintf(`version: 1
data_dir: %[1]s/data
listen: %[2]s
cluster:
  listen: %[3]s
  name: %[4]s
hsm:
  softhsm_dir: %[1]s/token
  token_label: cryptoserve
  pin_file: %[1]s/token.pin
  so_pin_file: %[1]s/token.so-pin
`, m.dir, m.api, m.port, m.name))
}

func (s *site) write(m *host, name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// invitation matches a printed join code.
var invitation = regexp.MustCompile(`csj1_[\w-]+`)

// encryptSamples encrypts messages that must still decrypt at the end of the drill, some under a new key version.
func (s *site) encryptSamples(when string) {
	s.t.Helper()
	for i, context := range []string{"user-pii", "payment-data", "general"} {
		m := sample{context, fmt.Sprintf("%s %d", when, i), filepath.Join(s.dir, fmt.Sprintf("%d.sealed", len(s.samples)))}
		s.mustRun(fmt.Sprintf("printf '%s' | cryptoserve encrypt --context %s --token-file %s -o %s", m.text, context, s.appToken(), m.file))
		s.samples = append(s.samples, m)
	}
	s.mustRun("cryptoserve context rotate user-pii")
}

func (s *site) appToken() string { return filepath.Join(s.hosts[0].dir, "app.token") }

// decryptSamples decrypts every message on every node that runs.
func (s *site) decryptSamples() {
	s.t.Helper()
	before := s.target
	for _, m := range s.hosts {
		if m.running == nil {
			continue
		}
		s.target = m
		for _, x := range s.samples {
			s.mustRun(fmt.Sprintf("cryptoserve decrypt --context %s --token-file %s %s", x.context, s.appToken(), x.file))
			if s.output != x.text {
				s.t.Errorf("%s: %q opens as %q", m.name, x.text, s.output)
			}
		}
	}
	s.target = before
}

// awaitHealthy waits until every running node is a healthy voter.
func (s *site) awaitHealthy() {
	s.t.Helper()
	running := 0
	for _, m := range s.hosts {
		if m.running != nil {
			running++
		}
	}
	s.awaitHealthyVoters(running)
}

// awaitHealthyVoters waits until the cluster has the given number of voters, and all of them are healthy.
func (s *site) awaitHealthyVoters(count int) {
	s.t.Helper()
	s.until(func() bool {
		return s.tryRun("cryptoserve cluster status --output json") == nil &&
			strings.Contains(s.output, fmt.Sprintf(`"voters": %d`, count)) &&
			strings.Contains(s.output, fmt.Sprintf(`"healthy": %d`, count))
	})
}

// awaitStatus waits until the cluster status matches pattern and returns its first line.
func (s *site) awaitStatus(pattern string) string {
	s.t.Helper()
	said := regexp.MustCompile(pattern)
	s.until(func() bool { return s.tryRun("cryptoserve cluster status") == nil && said.MatchString(s.output) })
	first, _, _ := strings.Cut(s.output, "\n")
	return strings.Join(strings.Fields(first), " ")
}

// awaitRejection waits until the node rejects requests, and returns its error.
func (s *site) awaitRejection() string {
	s.t.Helper()
	s.until(func() bool { return s.tryRun("cryptoserve cluster status") != nil })
	first, _, _ := strings.Cut(strings.TrimSpace(s.output), "\n")
	return first
}

func (s *site) until(holds func() bool) {
	s.t.Helper()
	for end := time.Now().Add(stepTimeout); ; {
		begun := time.Now()
		if holds() {
			return
		}
		if begun.After(end) {
			s.t.Fatalf("it does not come to that: %s", s.output)
		}
		// Each check starts processes, so leave CPU time for the nodes.
		time.Sleep(min(max(100*time.Millisecond, 4*time.Since(begun)), 2*time.Second))
	}
}
