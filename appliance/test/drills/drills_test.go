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
	"cryptoserve/tools/testenv"
)

// drill is a bad day: it begins with a site of three nodes that hold data, and ends when the site serves again.
type drill func(s *site) *outcome

// outcome is what a drill measures.
type outcome struct {
	began  time.Time
	back   time.Duration // from the disaster to a cluster that is whole again
	saw    string        // what the operator saw of the disaster
	served bool          // the other nodes served all the time
}

// drills are the pages of docs/bad-days, each with its disaster.
var drills = map[string]drill{
	"certificates":     certificates,
	"dead-node":        deadNode,
	"disk-full":        diskFull,
	"locked-out":       lockedOut,
	"lost-token":       lostToken,
	"most-nodes-gone":  mostNodesGone,
	"old-copy":         oldCopy,
	"planned-shutdown": plannedShutdown,
	"quorum-blocked":   quorumBlocked,
	"removed-node":     removedNode,
	"restore-undone":   restoreUndone,
	"site-gone":        siteGone,
	"tokens-gone":      tokensGone,
	"upgrade-undone":   upgradeUndone,
}

// TestDrills has each bad day once.
func TestDrills(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	var mu sync.Mutex
	var table strings.Builder
	t.Cleanup(func() {
		t.Logf("\n%-18s %8s   %-6s %-12s %s\n%s", "bad day", "whole in", "served", "opens", "what the operator saw", &table)
	})
	for page, run := range drills {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			program := ""
			if page == "upgrade-undone" {
				program = released(t)
			}
			s := newSite(t, 3, program)
			s.seal("before")
			o := run(s)
			s.opens()
			served := "no"
			if o.served {
				served = "yes"
			}
			mu.Lock()
			defer mu.Unlock()
			fmt.Fprintf(&table, "%-18s %6.1f s   %-6s %4d of %-4d %s\n", page, o.back.Seconds(), served, len(s.sealed), len(s.sealed), o.saw)
		})
	}
}

// deadNode replaces a machine whose disk is dead.
func deadNode(s *site) *outcome {
	o := &outcome{began: time.Now(), served: true}
	dead := s.machines[1]
	s.cut(dead)
	if err := os.RemoveAll(dead.dir); err != nil {
		s.t.Fatal(err)
	}
	s.seal("while one is away")
	o.saw = s.sees("1 of 3|2 of 3")
	s.filled["NODE"] = dead.name
	fresh := s.newMachine()
	s.prepare(fresh)
	s.follow("dead-node", fresh)
	s.whole()
	o.back = time.Since(o.began)
	return o
}

// mostNodesGone goes on with one of three.
func mostNodesGone(s *site) *outcome {
	left := s.machines[0]
	credential := filepath.Join(s.dir, "force-new.credential")
	if err := os.Rename(filepath.Join(left.dir, "force-new.credential"), credential); err != nil {
		s.t.Fatal(err)
	}
	o := &outcome{began: time.Now()}
	for _, m := range s.machines[1:] {
		s.cut(m)
		if err := os.RemoveAll(m.dir); err != nil {
			s.t.Fatal(err)
		}
	}
	o.saw = s.refusal()
	s.stop(left)
	s.filled["CREDENTIAL"] = credential
	s.follow("most-nodes-gone", left)
	s.whole()
	o.back = time.Since(o.began)
	return o
}

// lockedOut lets an operator in again after the last one has lost their only session.
func lockedOut(s *site) *outcome {
	o := &outcome{began: time.Now(), served: true}
	s.session = filepath.Join(s.dir, "ended")
	if err := os.WriteFile(s.session, []byte("cs_session_that_has_ended"), 0o600); err != nil {
		s.t.Fatal(err)
	}
	o.saw = s.refusal()
	s.session = ""
	s.stop(s.machines[2])
	password := filepath.Join(s.dir, "password")
	if err := os.WriteFile(password, []byte("a password of their own"), 0o600); err != nil {
		s.t.Fatal(err)
	}
	s.filled["NAME"], s.filled["PASSWORD"] = "carol", password
	s.follow("locked-out", s.machines[2])
	s.whole()
	o.back = time.Since(o.began)
	for _, m := range s.machines { // everybody is told
		s.at = m
		s.types("cryptoserve login --user NAME --password-stdin < PASSWORD")
		s.sees("access-recovered.*carol in default")
	}
	s.types("cryptoserve invitation create --role operator --role owner")
	return o
}

// diskFull finds a core dump on the disk of an audit log, which has no room for its next segment.
func diskFull(s *site) *outcome {
	testenv.Require(s.t, testenv.CanMount())
	m := s.machines[2]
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
	s.ready(m)
	s.at = m
	s.until(func() bool {
		return s.tries("cryptoserve status") == nil && strings.Contains(s.said, "audit-unavailable")
	})
	o.saw = regexp.MustCompile("audit-unavailable: .*").FindString(s.said)
	s.seal("on a full disk")
	s.filled["DISK"], s.filled["DIRECTORY"], s.filled["THING"] = folder, folder, dump
	s.follow("disk-full", m)
	s.until(func() bool {
		return s.tries("cryptoserve status") == nil && !strings.Contains(s.said, "audit-unavailable")
	})
	s.whole()
	o.back = time.Since(o.began)
	return o
}

// smallDisk puts a disk of its own, of a size in bytes, under a folder, with what is in it.
func (s *site) smallDisk(folder string, bytes int) {
	s.t.Helper()
	saved := folder + ".saved"
	s.types(fmt.Sprintf("mv %[1]s %[2]s && mkdir -m 700 %[1]s && mount -t tmpfs -o size=%[3]d,mode=700 tmpfs %[1]s && cp -a %[2]s/. %[1]s",
		folder, saved, bytes))
	s.t.Cleanup(func() {
		if out, err := exec.Command("umount", "--lazy", folder).CombinedOutput(); err != nil {
			s.t.Errorf("%v: %s", err, out)
		}
	})
}

// oldCopy puts a whole machine back while another one is away, and starts both without the third, which alone knows what is missing.
func oldCopy(s *site) *outcome {
	knows, forgot, away := s.machines[0], s.machines[1], s.machines[2]
	older := filepath.Join(s.dir, "older")
	s.stop(forgot)
	s.types(fmt.Sprintf("cp -a %s %s", forgot.dir, older))
	s.launch(forgot, "serve", "--config", forgot.config())
	s.ready(forgot)
	s.whole()
	s.ticks()
	s.at = forgot
	s.seal("what its audit log forgets")
	s.until(func() bool { return s.cosigned(forgot) })
	s.at = knows
	s.cut(away)
	s.seal("while one is away")
	s.cut(forgot)
	s.cut(knows)
	s.types(fmt.Sprintf("rm -r %[1]s && mv %[2]s %[1]s", forgot.dir, older))
	o := &outcome{began: time.Now()}
	for _, m := range []*machine{forgot, away} {
		s.launch(m, "serve", "--config", m.config())
	}
	s.at = forgot
	s.until(func() bool {
		return s.tries("cryptoserve status") != nil && strings.Contains(s.said, "start "+knows.name)
	})
	o.saw = "start " + knows.name
	s.follow("old-copy", knows)
	s.whole()
	o.back = time.Since(o.began)
	s.beginAuditLogAnew(forgot, knows)
	return o
}

// beginAuditLogAnew does what audit.md says under "When a log was changed": the audit log was put back with the machine.
func (s *site) beginAuditLogAnew(changed, knows *machine) {
	s.t.Helper()
	says := func(m *machine, text string) bool {
		s.at = m
		return s.tries("cryptoserve status") == nil && strings.Contains(s.said, text)
	}
	const ofItself, ofAnother = "audit log of this node does not go on", "audit log of another node does not go on"
	s.until(func() bool { return says(changed, ofItself) })
	s.until(func() bool { return says(knows, ofAnother) })
	s.stop(changed)
	s.types(fmt.Sprintf("mkdir %[1]s/evidence && mv %[1]s/audit/* %[1]s/evidence", changed.dir))
	s.launch(changed, "serve", "--config", changed.config())
	s.ready(changed)
	s.whole()
	s.at = changed
	s.until(func() bool { return s.cosigned(changed) })
	s.until(func() bool { return !says(changed, ofItself) })
}

// cosigned reports whether a checkpoint with the newest records of a node has the cosignatures of all nodes. The node that is asked has to be it.
func (s *site) cosigned(m *machine) bool {
	s.t.Helper()
	identity, err := os.ReadFile(filepath.Join(m.dir, "node.json"))
	s.must(err)
	receipt := fmt.Sprintf("%s/[0-9]+/[0-9a-f]{64}", field(s.t, string(identity), "node_id"))
	return s.tries(fmt.Sprintf("cryptoserve audit proof $(cryptoserve audit search --limit 50 | grep -oE '%s' | head -n 1)", receipt)) == nil &&
		strings.Count(s.said, "/witness ") == len(s.machines)
}

// ticks waits until the log has gone on for some seconds: by less a node cannot tell an older copy.
func (s *site) ticks() {
	s.t.Helper()
	applied := regexp.MustCompile(`"applied": ([1-9]\d*)`) // an unreachable node has 0
	var first int
	s.until(func() bool {
		if s.tries("cryptoserve cluster status --output json") != nil {
			return false
		}
		now, err := strconv.Atoi(applied.FindStringSubmatch(s.said)[1])
		if err != nil {
			s.t.Fatal(err)
		}
		first = cmp.Or(first, now)
		return now > first+50
	})
}

// prepare gives a machine what its owner prepares: a configuration, and a token that is initialised and empty.
func (s *site) prepare(m *machine) {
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

func (s *site) write(m *machine, name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// invitation is a code that lets a node join, as it is printed.
var invitation = regexp.MustCompile(`csj1_[\w-]+`)

// seal encrypts messages that have to open in the end, some under a new version of their key.
func (s *site) seal(when string) {
	s.t.Helper()
	for i, context := range []string{"user-pii", "payment-data", "general"} {
		m := sealed{context, fmt.Sprintf("%s %d", when, i), filepath.Join(s.dir, fmt.Sprintf("%d.sealed", len(s.sealed)))}
		s.types(fmt.Sprintf("printf '%s' | cryptoserve encrypt --context %s --token-file %s -o %s", m.text, context, s.appToken(), m.file))
		s.sealed = append(s.sealed, m)
	}
	s.types("cryptoserve context rotate user-pii")
}

func (s *site) appToken() string { return filepath.Join(s.machines[0].dir, "app.token") }

// opens decrypts every message on every node that runs.
func (s *site) opens() {
	s.t.Helper()
	before := s.at
	for _, m := range s.machines {
		if m.running == nil {
			continue
		}
		s.at = m
		for _, x := range s.sealed {
			s.types(fmt.Sprintf("cryptoserve decrypt --context %s --token-file %s %s", x.context, s.appToken(), x.file))
			if s.said != x.text {
				s.t.Errorf("%s: %q opens as %q", m.name, x.text, s.said)
			}
		}
	}
	s.at = before
}

// whole waits until every node that runs is healthy and has a vote.
func (s *site) whole() {
	s.t.Helper()
	running := 0
	for _, m := range s.machines {
		if m.running != nil {
			running++
		}
	}
	s.until(func() bool {
		return s.tries("cryptoserve cluster status --output json") == nil && strings.Contains(s.said, fmt.Sprintf(`"voters": %d`, running)) &&
			strings.Contains(s.said, fmt.Sprintf(`"healthy": %d`, running))
	})
}

// sees waits until the status of the cluster says something, and returns its first line.
func (s *site) sees(pattern string) string {
	s.t.Helper()
	said := regexp.MustCompile(pattern)
	s.until(func() bool { return s.tries("cryptoserve cluster status") == nil && said.MatchString(s.said) })
	first, _, _ := strings.Cut(s.said, "\n")
	return strings.Join(strings.Fields(first), " ")
}

// refusal waits until the node refuses to serve, and returns what it says.
func (s *site) refusal() string {
	s.t.Helper()
	s.until(func() bool { return s.tries("cryptoserve cluster status") != nil })
	first, _, _ := strings.Cut(strings.TrimSpace(s.said), "\n")
	return first
}

func (s *site) until(holds func() bool) {
	s.t.Helper()
	for end := time.Now().Add(patience); ; {
		begun := time.Now()
		if holds() {
			return
		}
		if begun.After(end) {
			s.t.Fatalf("it does not come to that: %s", s.said)
		}
		// Each look starts programs, and the nodes need the processor, too.
		time.Sleep(min(max(100*time.Millisecond, 4*time.Since(begun)), 2*time.Second))
	}
}
