package bench

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"cryptoserve/appliance/test/programs"
)

const (
	startLimit = 3 * time.Minute
	stopLimit  = 15 * time.Second
	// ticksPerSecond is USER_HZ, the unit of the CPU times in /proc/PID/stat. It is 100 on every Linux platform that Go
	// supports.
	ticksPerSecond = 100
)

// server is a process under measurement.
type server struct {
	*programs.Process
	name    string
	address string // host:port
	tls     *tls.Config
	token   string
	owner   string        // session token of a user who may create keys
	started time.Duration // time from exec to the ready line
	log     *tail

	sendsChunks bool // responses without a Content-Length header are chunked
	speaksKMIP  bool // the address is a KMIP port
}

// start runs a server binary and waits until it prints `ready https://ADDR`. By then, the server must have written
// ca.pem to dir. If it requires authentication, it must also have written app.token and owner.token there.
func start(ctx context.Context, name, dir, program string, args ...string) (*server, error) {
	return startCommand(ctx, name, dir, exec.Command(program, args...), "ready https://")
}

// startCommand is like start for a server that prints its address after the given text once it is ready.
func startCommand(ctx context.Context, name, dir string, cmd *exec.Cmd, readyText string) (*server, error) {
	s := &server{name: name, log: &tail{}}
	cmd.Stdout, cmd.Stderr = programs.ToLines(), s.log
	begin := time.Now()
	var err error
	if s.Process, err = programs.Start(cmd); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	for limit := time.After(startLimit); s.address == ""; {
		select {
		case line, ok := <-s.Lines:
			if !ok {
				return nil, fmt.Errorf("%s exited before it was ready:\n%s", name, s.log)
			}
			_, address, _ := strings.Cut(line, readyText)
			s.address = strings.TrimSuffix(address, "'")
		case <-limit:
			return nil, errors.Join(fmt.Errorf("%s was not ready within %v:\n%s", name, startLimit, s.log), s.stop())
		case <-ctx.Done():
			return nil, errors.Join(context.Cause(ctx), s.stop())
		}
	}
	s.started = time.Since(begin)
	if err := s.readFiles(dir); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

func (s *server) readFiles(dir string) error {
	ca, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	if err != nil {
		return err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(ca) {
		return fmt.Errorf("%s: ca.pem contains no certificate", s.name)
	}
	host, _, err := net.SplitHostPort(s.address)
	if err != nil {
		return err
	}
	s.tls = &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: pool, ServerName: host}
	for name, token := range map[string]*string{"app.token": &s.token, "owner.token": &s.owner} {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		*token = strings.TrimSpace(string(content))
	}
	return nil
}

// stop terminates the process with SIGTERM, or with SIGKILL if it has not exited after stopLimit.
func (s *server) stop() error {
	_ = s.Cmd.Process.Signal(syscall.SIGTERM) // the process may have exited already
	limit := time.NewTimer(stopLimit)
	defer limit.Stop()
	select {
	case <-s.Done():
		return nil
	case <-limit.C:
		_ = s.Stop(syscall.SIGKILL)
		return fmt.Errorf("%s did not stop within %v and was killed", s.name, stopLimit)
	}
}

// cpu returns the CPU time that the process has used, with a resolution of 10 ms.
func (s *server) cpu() (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.Cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	return parseStat(stat)
}

// parseStat returns the sum of utime and stime, fields 14 and 15 of /proc/PID/stat (see proc(5)). Field 2 is the
// command name in parentheses, which may itself contain spaces and parentheses.
func parseStat(stat []byte) (time.Duration, error) {
	end := bytes.LastIndexByte(stat, ')')
	fields := strings.Fields(string(stat[end+1:]))
	if end < 0 || len(fields) < 13 {
		return 0, errors.New("unexpected format of /proc/PID/stat")
	}
	var ticks int64
	for _, field := range fields[11:13] {
		n, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("/proc/PID/stat: %w", err)
		}
		ticks += n
	}
	return time.Duration(ticks) * time.Second / ticksPerSecond, nil
}

// resetPeak resets the process's peak resident memory (see clear_refs in proc(5)). It requires permission to trace the
// process.
func (s *server) resetPeak() error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.Cmd.Process.Pid), []byte("5"), 0)
}

// memory returns a memory field of /proc/PID/status in bytes: VmRSS for the current resident memory, or VmHWM for its
// peak since resetPeak. It adds the anonymous resident memory of the child processes. Their file-backed memory is
// excluded, because they share the executable with the server.
func (s *server) memory(field string) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	sum, err := parseStatus(status, field)
	if err != nil {
		return 0, err
	}
	lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", s.Cmd.Process.Pid)) // each thread lists its own children
	if err != nil {
		return 0, err
	}
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have exited
		for child := range strings.FieldsSeq(string(children)) {
			if status, err = os.ReadFile("/proc/" + child + "/status"); err != nil {
				return 0, err
			}
			own, err := parseStatus(status, "RssAnon")
			if err != nil {
				return 0, err
			}
			sum += own
		}
	}
	return sum, nil
}

// parseStatus returns the value in bytes of a /proc/PID/status field that is given in KiB.
func parseStatus(status []byte, field string) (int64, error) {
	for line := range strings.Lines(string(status)) {
		if value, found := strings.CutPrefix(line, field+":"); found {
			kilobytes, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
			return kilobytes << 10, err
		}
	}
	return 0, errors.New("/proc/PID/status has no " + field)
}

// tail keeps the last 4 KiB of a process's log for an error message.
type tail struct {
	mu   sync.Mutex
	data []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data = append(t.data, p...)
	if excess := len(t.data) - 4096; excess > 0 {
		t.data = append(t.data[:0], t.data[excess:]...)
	}
	return len(p), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.data)
}
