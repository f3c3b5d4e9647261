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
	if err := softhsmtest.QuickPairs(bin); err != nil {
		return 0, err
	}
	return m.Run(), nil
}

// buildPrograms builds the daemon and the CLI into bin. It runs on first use, because the short and race tiers start no
// node.
var buildPrograms = sync.OnceValue(func() error {
	for _, program := range []string{programs.Daemon, programs.CommandLine} {
		if _, err := programs.Build(bin, program); err != nil {
			return err
		}
	}
	return nil
})

// patience ends a drill that hangs. It is far above what any step takes.
const patience = 2 * time.Minute

// machine is a node with its data, or an empty machine that is to become one.
type machine struct {
	name      string
	dir       string
	api, port string // addresses
	program   string // empty is today's cryptoserved
	running   *exec.Cmd
	out       chan string // its standard output, by line
	log       bytes.Buffer
}

func (m *machine) config() string { return filepath.Join(m.dir, "config.yaml") }

// site is a cluster with an operator who reads the manual.
type site struct {
	t        *testing.T
	dir      string
	machines []*machine
	at       *machine // whose API the operator's commands go to
	session  string   // the file with the operator's session; empty is the one that they signed in with
	filled   map[string]string
	said     string        // what the last command printed
	typing   func() string // what the people type into commands of cryptoserved; nil is nothing
	sealed   []sealed
}

// sealed is a message that has to open in the end.
type sealed struct{ context, text, file string }

// newSite starts a cluster of so many nodes with a program; empty is today's.
func newSite(t *testing.T, nodes int, program string) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir(), filled: map[string]string{}}
	for i := range nodes {
		m := s.newMachine()
		m.program = program
		if i > 0 && program == "" {
			s.copyTo(m)
			continue
		}
		args := []string{"dev", "--dir", m.dir, "--listen", m.api, "--cluster", m.port, "--name", m.name}
		if s.at != nil {
			s.types("cryptoserve cluster invite")
			args = append(args, "--join", s.filled["CODE"])
		}
		s.launch(m, args...)
		if s.at != nil {
			s.approve(m)
		}
		s.ready(m)
		if s.at == nil {
			s.at, s.session = m, filepath.Join(m.dir, "owner.token")
		}
	}
	s.whole()
	return s
}

// copyTo has a machine join with a copy of the first one's token. That spares it the RSA key for which the cluster wraps its own, which
// takes a token seconds; the pages let nodes join with one.
func (s *site) copyTo(m *machine) {
	s.t.Helper()
	first := s.machines[0]
	s.must(os.Mkdir(m.dir, 0o700))
	s.types(fmt.Sprintf("cp -r %[1]s/token %[1]s/token.pin %[1]s/token.so-pin %[2]s", first.dir, m.dir))
	config, err := os.ReadFile(first.config())
	s.must(err)
	s.write(m, "config.yaml", strings.NewReplacer(first.dir, m.dir, first.api, m.api, first.port, m.port, "name: "+first.name, "name: "+m.name).
		Replace(string(config)))
	s.types("cryptoserve cluster invite")
	s.launch(m, "join", "--config", m.config(), "--method", "preloaded", s.filled["CODE"])
	s.approve(m)
	s.line(m, "joined")
	s.ended(m)
	s.launch(m, "serve", "--config", m.config())
	s.ready(m)
}

// newMachine returns an empty machine with free addresses.
func (s *site) newMachine() *machine {
	s.t.Helper()
	s.must(buildPrograms())
	m := &machine{name: fmt.Sprintf("node-%d", len(s.machines)+1), api: programs.FreeAddress(s.t), port: programs.FreeAddress(s.t)}
	m.dir = filepath.Join(s.dir, m.name)
	s.machines = append(s.machines, m)
	return m
}

// launch starts a program on a machine.
func (s *site) launch(m *machine, args ...string) {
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
	s.t.Cleanup(func() { s.cut(m) })
}

// line waits for a line of a machine's program that begins so, and returns the rest of it.
func (s *site) line(m *machine, begin string) string {
	s.t.Helper()
	timeout := time.After(patience)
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

func (s *site) ready(m *machine) { s.line(m, "ready ") }

// approve lets a machine in that asks to join.
func (s *site) approve(m *machine) {
	s.t.Helper()
	s.filled["JOIN"], s.filled["FINGERPRINT"] = s.line(m, "join "), s.line(m, "fingerprint ")
	s.types("cryptoserve cluster approve JOIN FINGERPRINT")
}

// cut is a power cut.
func (s *site) cut(m *machine) {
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
func (s *site) stop(m *machine) {
	s.t.Helper()
	if err := m.running.Process.Signal(syscall.SIGTERM); err != nil {
		s.t.Fatal(err)
	}
	s.ended(m)
}

// ended waits until a program has ended well.
func (s *site) ended(m *machine) {
	s.t.Helper()
	if err := m.running.Wait(); err != nil {
		s.t.Fatalf("%s ended with %v:\n%s", m.name, err, &m.log)
	}
	m.running = nil
}

// follow types the commands of a page. Those of cryptoserved are typed at the machine.
func (s *site) follow(page string, m *machine) {
	s.t.Helper()
	joining := false
	for _, c := range commands(s.t, page) {
		program, _, _ := strings.Cut(c, " ")
		if program != "cryptoserved" {
			s.types(c)
			continue
		}
		s.filled["FILE"] = m.config()
		args := strings.Fields(s.fill(c))[1:]
		switch args[0] {
		case "serve":
			if joining {
				s.line(m, "joined")
				s.ended(m)
			}
			s.launch(m, args...)
			s.ready(m)
		case "join":
			s.launch(m, args...)
			joining = true
			s.filled["JOIN"], s.filled["FINGERPRINT"] = s.line(m, "join "), s.line(m, "fingerprint ")
		default:
			s.types(c)
		}
	}
}

// fill puts in what the reader of a command knows.
func (s *site) fill(c string) string {
	s.t.Helper()
	return blank.ReplaceAllStringFunc(c, func(word string) string {
		value, ok := s.filled[word]
		if !ok {
			s.t.Fatalf("%q: nobody could know %s", c, word)
		}
		return value
	})
}

// types runs a command of the operator, which has to succeed.
func (s *site) types(c string) {
	s.t.Helper()
	if err := s.tries(c); err != nil {
		s.t.Fatalf("%s: %v\n%s", c, err, s.said)
	}
}

// tries runs a command of the operator. Where it is for the node that leads, and a busy machine has had another one lead since, the
// operator gives the lead back first: the backups are where they were made.
func (s *site) tries(c string) error {
	s.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		err := s.once(c)
		if err == nil || !strings.Contains(s.said, "only the node that leads") || time.Now().After(end) {
			return err
		}
		_ = s.once("cryptoserve cluster transfer " + s.at.name) // the next try tells
	}
}

func (s *site) once(c string) error {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	run := exec.CommandContext(ctx, "bash", "-c", s.fill(c))
	run.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "CRYPTOSERVE_HOME="+s.dir)
	if s.at != nil {
		run.Env = append(run.Env, "CRYPTOSERVE_SERVER=https://"+s.at.api, "CRYPTOSERVE_CA="+filepath.Join(s.machines[0].dir, "ca.pem"),
			"CRYPTOSERVE_TOKEN_FILE="+s.session)
	}
	if s.typing != nil {
		run.Stdin = strings.NewReader(s.typing())
	}
	var hints bytes.Buffer
	run.Stderr = &hints
	out, err := run.Output()
	if s.said = string(out); err != nil {
		s.said += hints.String()
	}
	switch {
	case err != nil:
	case strings.Contains(c, "cluster invite"):
		s.filled["CODE"] = invitation.FindString(s.said)
	case strings.Contains(c, "recover-access"):
		s.filled["CODE"] = filepath.Join(s.dir, "code")
		return os.WriteFile(s.filled["CODE"], out, 0o600)
	}
	return err
}
