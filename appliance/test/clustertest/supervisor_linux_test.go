package clustertest

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Spec describes how to run a program.
type Spec struct {
	Name string
	Path string
	Args []string
	Env  []string // added to the test's environment
	Host *Host    // if nil, the program runs in the test's network namespace
	Disk *Disk    // if nil, disk faults cannot be injected
	Logs string   // directory for the log file NAME.log
	// Restarts is the maximum number of automatic restarts within Window, like systemd's StartLimitBurst. Zero disables
	// restarts, and a zero Window means RestartWindow.
	Restarts int
	Window   time.Duration
}

const (
	// RestartDelay is the delay before an automatic restart, like systemd's RestartSec.
	RestartDelay = 100 * time.Millisecond
	// RestartWindow is the default period over which restarts are counted.
	RestartWindow = 10 * time.Second

	readyPrefix = "ready "
	// stopTimeout is much longer than a clean shutdown takes. It only keeps a test from hanging.
	stopTimeout = 2 * time.Minute
)

// Process supervises a program like a service manager and injects process faults. All signals except SIGTERM also go to
// the program's children. Process is safe for concurrent use.
type Process struct {
	logs *os.File

	mu       sync.Mutex
	spec     Spec
	run      *run
	held     bool // stopped deliberately; not restarted automatically
	paused   bool
	restarts []time.Time // within the window
	exits    int         // total number of unexpected exits
	err      error       // why automatic restarts have stopped
}

// run is one execution of the program.
type run struct {
	cmd   *exec.Cmd
	ready chan struct{} // closed when url is set
	url   string
	ended chan struct{} // closed when err is set
	err   error
	gone  bool // exited, so its PID may be reused; guarded by Process.mu
}

// NewProcess returns a Process that has not been started. When the test ends, the program is killed and, if the test
// failed, the tail of its log is printed.
func NewProcess(tb testing.TB, spec Spec) *Process {
	tb.Helper()
	p, err := newProcess(spec)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		p.Close()
		if tb.Failed() {
			tb.Logf("end of the log of %s:\n%s", spec.Name, p.LogTail(32<<10))
		}
	})
	return p
}

func newProcess(spec Spec) (*Process, error) {
	if spec.Name == "" || spec.Path == "" || spec.Logs == "" {
		return nil, errors.New("clustertest: a process needs a name, a path and a directory for its log")
	}
	logs, err := os.OpenFile(filepath.Join(spec.Logs, spec.Name+".log"), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	return &Process{spec: spec, logs: logs, held: true}, nil
}

// SetArgs sets the arguments for subsequent starts.
func (p *Process) SetArgs(args ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spec.Args = args
}

// SetDisk sets the Disk for subsequent starts.
func (p *Process) SetDisk(disk *Disk) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spec.Disk = disk
}

// SetEnv sets the additional environment variables for subsequent starts.
func (p *Process) SetEnv(env ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spec.Env = env
}

// SetPath sets the executable for subsequent starts.
func (p *Process) SetPath(path string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spec.Path = path
}

// Launch starts the program if it is not running, without waiting for it to become ready.
func (p *Process) Launch() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held, p.err, p.restarts = false, nil, nil
	if p.run != nil {
		return nil
	}
	return p.launch()
}

// Start starts the program if it is not running, and waits until it is ready.
func (p *Process) Start(ctx context.Context) error {
	if err := p.Launch(); err != nil {
		return err
	}
	return p.WaitReady(ctx)
}

// launch is called with the lock held.
func (p *Process) launch() error {
	p.logEvent("start %s %s", p.spec.Path, strings.Join(p.spec.Args, " "))
	r := &run{ready: make(chan struct{}), ended: make(chan struct{})}
	r.cmd = exec.Command(p.spec.Path, p.spec.Args...) // #nosec G204 -- of the test
	r.cmd.Env = append(os.Environ(), p.spec.Env...)
	r.cmd.Stderr = p.logs
	// Use a separate process group, so that the program and its children can be paused and killed together. Pdeathsig
	// kills the program if this process dies.
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	out, err := r.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	host, disk := p.spec.Host, p.spec.Disk
	started := make(chan error, 1)
	go func() {
		err := onOwnThread(func() error {
			err := begin(r, host, disk)
			started <- err
			if err != nil {
				return err
			}
			r.read(out)
			p.reap(r)
			return r.cmd.Wait() // Pdeathsig fires when this thread exits, so keep it alive
		})
		p.end(r, err)
	}()
	if err := <-started; err != nil {
		return fmt.Errorf("clustertest: start %s: %w", p.spec.Name, err)
	}
	p.run, p.paused = r, false
	return nil
}

// begin starts the program. It must run on a dedicated thread.
func begin(r *run, host *Host, disk *Disk) error {
	if host != nil {
		if err := host.space.enter(); err != nil {
			return err
		}
	}
	if disk != nil {
		fd, err := disk.filter()
		if err != nil {
			return err
		}
		go disk.serve(fd, r.ended)
	}
	return r.cmd.Start()
}

// read consumes the program's standard output until EOF.
func (r *run) read(out io.Reader) {
	lines := bufio.NewScanner(out)
	told := false
	for lines.Scan() {
		if url, ok := strings.CutPrefix(lines.Text(), readyPrefix); ok && !told {
			told, r.url = true, url
			close(r.ready)
		}
	}
	// If a line is too long for the scanner, discard the remaining output so that the program does not block.
	_, _ = io.Copy(io.Discard, out)
}

// reap waits until the program has exited, and only then allows its PID to be reused.
func (p *Process) reap(r *run) {
	for {
		err := unix.Waitid(unix.P_PID, r.cmd.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	r.gone = true
}

// end records that a run has exited and restarts the program if permitted.
func (p *Process) end(r *run, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r.err = err
	close(r.ended)
	if p.run != r {
		return // it never started
	}
	p.run, p.paused = nil, false
	p.logEvent("ended: %v", err)
	if p.held {
		return
	}
	p.exits++
	now, window := time.Now(), cmp.Or(p.spec.Window, RestartWindow)
	for len(p.restarts) > 0 && now.Sub(p.restarts[0]) > window {
		p.restarts = p.restarts[1:]
	}
	if len(p.restarts) >= p.spec.Restarts {
		if err == nil {
			err = errors.New("exit status 0")
		}
		p.err = fmt.Errorf("%s ended by itself, %d times within %v: %w", p.spec.Name, len(p.restarts)+1, window, err)
		p.logEvent("not started again")
		return
	}
	p.restarts = append(p.restarts, now)
	time.AfterFunc(RestartDelay, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.held || p.run != nil {
			return
		}
		if err := p.launch(); err != nil {
			p.err = err
		}
	})
}

// WaitReady waits until the program reports that it is ready, even across restarts.
func (p *Process) WaitReady(ctx context.Context) error {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		p.mu.Lock()
		r, held, err := p.run, p.held, p.err
		p.mu.Unlock()
		if err != nil {
			return err
		}
		if held {
			return fmt.Errorf("clustertest: %s was stopped while somebody waits for it", p.spec.Name)
		}
		var ready chan struct{}
		if r != nil {
			ready = r.ready
		}
		select {
		case <-ready:
			return nil
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("clustertest: %s is not ready: %w", p.spec.Name, ctx.Err())
		}
	}
}

// URL returns the URL from the program's "ready" line, or "" if it has not printed one.
func (p *Process) URL() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.run == nil {
		return ""
	}
	select {
	case <-p.run.ready:
		return p.run.url
	default:
		return ""
	}
}

// PID returns the program's process ID, or 0 if it is not running.
func (p *Process) PID() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.run == nil {
		return 0
	}
	return p.run.cmd.Process.Pid
}

// Exits returns the number of unexpected exits.
func (p *Process) Exits() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.exits
}

// Kill sends SIGKILL to simulate a crash. The program stays down until it is started again.
func (p *Process) Kill() error {
	r, err := p.signal(true, syscall.SIGKILL)
	if r == nil {
		return err
	}
	<-r.ended
	return err
}

// Stop sends SIGTERM and returns an error unless the program exits cleanly. The program stays down until it is started
// again.
func (p *Process) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	p.mu.Lock()
	p.held = true
	r := p.run
	p.mu.Unlock()
	if r == nil {
		return nil
	}
	if err := r.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-r.ended:
		if r.err != nil {
			return fmt.Errorf("clustertest: %s ended with %w", p.spec.Name, r.err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("clustertest: %s does not stop: %w", p.spec.Name, ctx.Err())
	}
}

// Pause sends SIGSTOP and waits until all threads of the program have stopped.
func (p *Process) Pause() error {
	r, err := p.signal(false, syscall.SIGSTOP)
	if err != nil || r == nil {
		return err
	}
	p.mu.Lock()
	p.paused = true
	p.mu.Unlock()
	for range 1000 {
		select {
		case <-r.ended:
			return nil
		default:
		}
		if stopped(r.cmd.Process.Pid) {
			return nil
		}
		time.Sleep(time.Millisecond)
	}
	return fmt.Errorf("clustertest: %s does not pause", p.spec.Name)
}

// Resume sends SIGCONT to a paused program.
func (p *Process) Resume() error {
	p.mu.Lock()
	p.paused = false
	p.mu.Unlock()
	_, err := p.signal(false, syscall.SIGCONT)
	return err
}

// Paused reports whether the program was paused and has not been resumed or killed.
func (p *Process) Paused() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.paused
}

// signal sends a signal to the program and its children. It returns a nil run if the program is not running.
func (p *Process) signal(hold bool, s syscall.Signal) (*run, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = p.held || hold
	if p.run == nil || p.run.gone {
		return p.run, nil
	}
	if err := syscall.Kill(-p.run.cmd.Process.Pid, s); err != nil && !errors.Is(err, syscall.ESRCH) {
		return p.run, fmt.Errorf("clustertest: send %v to %s: %w", s, p.spec.Name, err)
	}
	return p.run, nil
}

// Close kills the program.
func (p *Process) Close() {
	_ = p.Kill()
}

// LogTail returns the end of the log, limited to the given number of bytes.
func (p *Process) LogTail(most int64) string {
	info, err := p.logs.Stat()
	if err != nil {
		return err.Error()
	}
	from := max(0, info.Size()-most)
	raw, err := io.ReadAll(io.NewSectionReader(p.logs, from, info.Size()-from))
	if err != nil {
		return err.Error()
	}
	return string(raw)
}

// logEvent writes a harness event to the program's log.
func (p *Process) logEvent(format string, args ...any) {
	// The log is only a debugging aid, so ignore write errors.
	_, _ = fmt.Fprintf(p.logs, "---- %s %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// stopped reports whether every thread of a process is stopped.
func stopped(pid int) bool {
	states, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil {
		return false
	}
	for _, name := range states {
		raw, err := os.ReadFile(name)
		if err != nil {
			continue // the thread has exited
		}
		// proc_pid_stat(5): the program name, in parentheses, may contain any character.
		_, rest, _ := strings.Cut(string(raw[strings.LastIndexByte(string(raw), ')'):]), " ")
		if !strings.HasPrefix(rest, "T") && !strings.HasPrefix(rest, "t") {
			return false
		}
	}
	return true
}
