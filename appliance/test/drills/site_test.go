package drills

import (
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

// bin is the directory that holds the daemon and the CLI, which are built once.
var bin string

func TestMain(m *testing.M) {
	// Drills mostly wait, so run more of them in parallel than there are CPUs.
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

// stepTimeout is much longer than any step takes. It only keeps a drill from hanging.
const stepTimeout = 5 * time.Minute

// host is a node with its data, or an empty host that will become one.
type host struct {
	name      string
	dir       string
	api, port string   // addresses
	program   string   // empty means the current cryptoserved build
	env       []string // additional environment of cryptoserved, for its PKCS#11 module
	running   *programs.Process
	log       programs.Buffer // standard error of all its processes
}

func (m *host) config() string { return filepath.Join(m.dir, "config.yaml") }

// site is a cluster with a simulated operator who follows the manual.
type site struct {
	t            *testing.T
	dir          string
	hosts        []*host
	target       *host  // the node that receives the operator's commands
	session      string // the operator's session file; empty for the logged-in session
	placeholders map[string]string
	output       string        // output of the last command
	stdin        func() string // input for cryptoserved commands; nil for none
	samples      []sample
}

// sample is a message that must still decrypt at the end of a drill.
type sample struct{ context, text, file string }

// newSite starts a cluster with the given number of nodes. An empty program means the current build.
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

// joinWithHSMCopy joins a host using a copy of the first node's HSM. This avoids generating the RSA wrapping key, which
// takes seconds. The runbooks cover joins with key wrapping.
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

// launch starts the daemon on a host.
func (s *site) launch(m *host, args ...string) {
	s.t.Helper()
	cmd := exec.Command(cmp.Or(m.program, filepath.Join(bin, "cryptoserved")), args...)
	cmd.Env = append(os.Environ(), m.env...)
	cmd.Stdout, cmd.Stderr = programs.ToLines(), &m.log
	var err error
	m.running, err = programs.Start(cmd)
	s.must(err)
	s.t.Cleanup(func() { s.kill(m) })
}

// awaitLine waits for an output line that starts with begin and returns the rest of the line.
func (s *site) awaitLine(m *host, begin string) string {
	s.t.Helper()
	rest, err := s.readLine(m, begin)
	s.must(err)
	return rest
}

// readLine is like awaitLine, but returns an error if the process exits first.
func (s *site) readLine(m *host, begin string) (string, error) {
	s.t.Helper()
	rest, err := m.running.AwaitLine(stepTimeout, begin)
	if err == nil {
		return strings.TrimSpace(rest), nil
	}
	if !m.running.Exited() {
		s.t.Fatalf("%s: %v", m.name, err)
	}
	m.running = nil
	return "", fmt.Errorf("%s: %w%s", m.name, err, &m.log)
}

func (s *site) awaitReady(m *host) { s.awaitLine(m, "ready ") }

// approve approves a host's join request.
func (s *site) approve(m *host) {
	s.t.Helper()
	s.placeholders["JOIN"], s.placeholders["FINGERPRINT"] = s.awaitLine(m, "join "), s.awaitLine(m, "fingerprint ")
	s.mustRun("cryptoserve cluster approve JOIN FINGERPRINT")
}

// kill kills a node to simulate a power failure.
func (s *site) kill(m *host) {
	if m.running == nil {
		return
	}
	if err := m.running.Stop(syscall.SIGKILL); err != nil {
		s.t.Error(err)
	}
	m.running = nil
}

// stop stops a node gracefully, as a service manager would.
func (s *site) stop(m *host) {
	s.t.Helper()
	s.must(m.running.Stop(syscall.SIGTERM))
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

// followRunbook runs the commands of a runbook. Commands of cryptoserved run on m.
func (s *site) followRunbook(page string, m *host) {
	s.t.Helper()
	s.follow(runbookCommands(s.t, page), m)
}

// follow runs commands from a runbook. Commands of cryptoserved run on m.
func (s *site) follow(commands []string, m *host) {
	s.t.Helper()
	joining := false
	for _, c := range commands {
		if c == "systemctl stop cryptoserve" {
			if m.running != nil {
				s.stop(m)
			}
			continue
		}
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

// mustRun runs an operator command and fails the test on error.
func (s *site) mustRun(c string) {
	s.t.Helper()
	if err := s.tryRun(c); err != nil {
		s.t.Fatalf("%s: %v\n%s", c, err, s.output)
	}
}

// tryRun runs an operator command and records its output.
func (s *site) tryRun(c string) error {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), stepTimeout)
	defer cancel()
	run := exec.CommandContext(ctx, "bash", "-c", s.expand(c))
	run.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "CRYPTOSERVE_HOME="+s.dir)
	if s.target != nil {
		run.Env = append(run.Env, "CRYPTOSERVE_SERVER=https://"+s.target.api, "CRYPTOSERVE_CA="+filepath.Join(s.hosts[0].dir, "ca.pem"),
			"CRYPTOSERVE_TOKEN_FILE="+s.session)
		run.Env = append(run.Env, s.target.env...)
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
