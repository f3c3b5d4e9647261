package drills

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/softhsm/softhsmtest"
)

// bin is the folder with both programs, built once.
var bin string

func TestMain(m *testing.M) {
	// Most of a drill is waiting, so more of them run at once than there are processors.
	if err := flag.Set("test.parallel", "4"); err != nil {
		panic(err)
	}
	code, err := withPrograms(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func withPrograms(m *testing.M) (code int, err error) {
	if bin, err = os.MkdirTemp("", "drills"); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(bin)) }()
	if err := softhsmtest.PreloadRSAKeys(bin); err != nil {
		return 0, err
	}
	return m.Run(), nil
}

// buildPrograms builds the daemon and the CLI into bin. It runs on first use, because the short and race tiers start no
// node.
var buildPrograms = sync.OnceValue(func() error {
	for _, program := range []string{programs.Daemon, programs.CLI} {
		if _, err := programs.Build(bin, program); err != nil {
			return err
		}
	}
	return nil
})

// stepTimeout ends a drill that hangs. It is far above what any step takes.
const stepTimeout = 2 * time.Minute

// host is a node with its data, or an empty host that will become one.
type host struct {
	name      string
	dir       string
	api, port string // addresses
	program   string // empty is today's cryptoserved
	running   *exec.Cmd
	out       chan string // its standard output, by line
	log       bytes.Buffer
}

func (m *host) config() string { return filepath.Join(m.dir, "config.yaml") }

// site is a cluster with an operator who reads the manual.
type site struct {
	t            *testing.T
	dir          string
	hosts        []*host
	target       *host  // whose API the operator's commands go to
	session      string // the file with the operator's session; empty is the one that they signed in with
	placeholders map[string]string
	output       string        // what the last command printed
	stdin        func() string // what the people type into commands of cryptoserved; nil is nothing
	samples      []sample
}

// sample is a message that must still decrypt at the end of a drill.
type sample struct{ context, text, file string }

// newSite starts a cluster of so many nodes with a program; empty is today's.
func newSite(t *testing.T, nodes int, program string) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir(), placeholders: map[string]string{}}
	for i := range nodes {
		m := s.newHost()
		m.program = program
		if i > 0 && program == "" {
			s.joinWithHSMCopy(m)
			continue
		}
		args := []string{"dev", "--dir", m.dir, "--listen", m.api, "--cluster", m.port, "--name", m.name}
		if s.target != nil {
			s.mustRun("cryptoserve cluster invite")
			args = append(args, "--join", s.placeholders["CODE"])
		}
		s.launch(m, args...)
		if s.target != nil {
			s.approve(m)
		}
		s.awaitReady(m)
		if s.target == nil {
			s.target, s.session = m, filepath.Join(m.dir, "owner.token")
		}
	}
	s.awaitHealthy()
	return s
}

// joinWithHSMCopy has a machine join with a copy of the first one's token. That spares it the RSA key for which the cluster wraps its own, which
// takes a token seconds; the pages let nodes join with one.
func (s *site) joinWithHSMCopy(m *host) {
	s.t.Helper()
	first := s.hosts[0]
	s.must(os.Mkdir(m.dir, 0o700))
	s.mustRun(fmt.Sprintf("cp -r %[1]s/token %[1]s/token.pin %[1]s/token.so-pin %[2]s", first.dir, m.dir))
	config, err := os.ReadFile(first.config())
	s.must(err)
	s.write(m, "config.yaml", strings.NewReplacer(first.dir, m.dir, first.api, m.api, first.port, m.port, "name: "+first.name, "name: "+m.name).
		Replace(string(config)))
	s.mustRun("cryptoserve cluster invite")
	s.launch(m, "join", "--config", m.config(), "--method", "preloaded", s.placeholders["CODE"])
	s.approve(m)
	s.awaitLine(m, "joined")
	s.awaitExit(m)
	s.launch(m, "serve", "--config", m.config())
	s.awaitReady(m)
}

// newHost returns an empty host with free addresses.
func (s *site) newHost() *host {
	s.t.Helper()
	s.must(buildPrograms())
	m := &host{name: fmt.Sprintf("node-%d", len(s.hosts)+1), api: programs.FreeAddress(s.t), port: programs.FreeAddress(s.t)}
	m.dir = filepath.Join(s.dir, m.name)
	s.hosts = append(s.hosts, m)
	return m
}

// launch starts a program on a machine.
func (s *site) launch(m *host, args ...string) {
	s.t.Helper()
	m.running, m.out = exec.Command(cmp.Or(m.program, filepath.Join(bin, "cryptoserved")), args...), make(chan string, 64)
	m.running.Stderr = &m.log
	out, err := m.running.StdoutPipe()
	if err != nil {
		s.t.Fatal(err)
	}
	if err := m.running.Start(); err != nil {
		s.t.Fatal(err)
	}
	go func(lines chan<- string) {
		defer close(lines)
		for scan := bufio.NewScanner(out); scan.Scan(); {
			lines <- scan.Text()
		}
	}(m.out)
	s.t.Cleanup(func() { s.kill(m) })
}

// awaitLine waits for a line of a machine's program that begins so, and returns the rest of it.
func (s *site) awaitLine(m *host, begin string) string {
	s.t.Helper()
	timeout := time.After(stepTimeout)
	for {
		select {
		case text, ok := <-m.out:
			if !ok {
				err := m.running.Wait()
				m.running = nil
				s.t.Fatalf("%s ended with %v before it said %q:\n%s", m.name, err, begin, &m.log)
			}
			if rest, found := strings.CutPrefix(text, begin); found {
				return strings.TrimSpace(rest)
			}
		case <-timeout:
			s.t.Fatalf("%s does not say %q", m.name, begin)
		}
	}
}

func (s *site) awaitReady(m *host) { s.awaitLine(m, "ready ") }

// approve lets a machine in that asks to join.
func (s *site) approve(m *host) {
	s.t.Helper()
	s.placeholders["JOIN"], s.placeholders["FINGERPRINT"] = s.awaitLine(m, "join "), s.awaitLine(m, "fingerprint ")
	s.mustRun("cryptoserve cluster approve JOIN FINGERPRINT")
}

// kill ends a node as a power failure would.
func (s *site) kill(m *host) {
	if m.running == nil {
		return
	}
	if err := m.running.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		s.t.Error(err)
	}
	_ = m.running.Wait() // it was killed
	m.running = nil
}

// stop ends a node as a service manager does.
func (s *site) stop(m *host) {
	s.t.Helper()
	if err := m.running.Process.Signal(syscall.SIGTERM); err != nil {
		s.t.Fatal(err)
	}
	s.awaitExit(m)
}

// awaitExit waits until a process has exited successfully.
func (s *site) awaitExit(m *host) {
	s.t.Helper()
	if err := m.running.Wait(); err != nil {
		s.t.Fatalf("%s ended with %v:\n%s", m.name, err, &m.log)
	}
	m.running = nil
}

// followRunbook runs the commands of a runbook. Those of cryptoserved are typed at the machine.
func (s *site) followRunbook(page string, m *host) {
	s.t.Helper()
	joining := false
	for _, c := range runbookCommands(s.t, page) {
		program, _, _ := strings.Cut(c, " ")
		if program != "cryptoserved" {
			s.mustRun(c)
			continue
		}
		s.placeholders["FILE"] = m.config()
		args := strings.Fields(s.expand(c))[1:]
		switch args[0] {
		case "serve":
			if joining {
				s.awaitLine(m, "joined")
				s.awaitExit(m)
			}
			s.launch(m, args...)
			s.awaitReady(m)
		case "join":
			s.launch(m, args...)
			joining = true
			s.placeholders["JOIN"], s.placeholders["FINGERPRINT"] = s.awaitLine(m, "join "), s.awaitLine(m, "fingerprint ")
		default:
			s.mustRun(c)
		}
	}
}

// expand replaces the placeholders of a runbook command.
func (s *site) expand(c string) string {
	s.t.Helper()
	return placeholder.ReplaceAllStringFunc(c, func(word string) string {
		value, ok := s.placeholders[word]
		if !ok {
			s.t.Fatalf("%q: nobody could know %s", c, word)
		}
		return value
	})
}

// mustRun runs a command of the operator, which has to succeed.
func (s *site) mustRun(c string) {
	s.t.Helper()
	if err := s.tryRun(c); err != nil {
		s.t.Fatalf("%s: %v\n%s", c, err, s.output)
	}
}

// tryRun runs a command of the operator. Where it is for the node that leads, and a busy machine has had another one lead since, the
// operator gives the lead back first: the backups are where they were made.
func (s *site) tryRun(c string) error {
	s.t.Helper()
	for end := time.Now().Add(stepTimeout); ; time.Sleep(100 * time.Millisecond) {
		err := s.once(c)
		if err == nil || !strings.Contains(s.output, "only the leader") || time.Now().After(end) {
			return err
		}
		_ = s.once("cryptoserve cluster transfer " + s.target.name) // the next try tells
	}
}

func (s *site) once(c string) error {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), stepTimeout)
	defer cancel()
	run := exec.CommandContext(ctx, "bash", "-c", s.expand(c))
	run.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "CRYPTOSERVE_HOME="+s.dir)
	if s.target != nil {
		run.Env = append(run.Env, "CRYPTOSERVE_SERVER=https://"+s.target.api, "CRYPTOSERVE_CA="+filepath.Join(s.hosts[0].dir, "ca.pem"),
			"CRYPTOSERVE_TOKEN_FILE="+s.session)
	}
	if s.stdin != nil {
		run.Stdin = strings.NewReader(s.stdin())
	}
	var hints bytes.Buffer
	run.Stderr = &hints
	out, err := run.Output()
	if s.output = string(out); err != nil {
		s.output += hints.String()
	}
	switch {
	case err != nil:
	case strings.Contains(c, "cluster invite"):
		s.placeholders["CODE"] = invitation.FindString(s.output)
	case strings.Contains(c, "recover-access"):
		s.placeholders["CODE"] = filepath.Join(s.dir, "code")
		return os.WriteFile(s.placeholders["CODE"], out, 0o600)
	}
	return err
}
