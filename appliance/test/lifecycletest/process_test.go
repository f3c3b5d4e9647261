//go:build lifecycle

package lifecycletest

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"

	"cryptoserve/engine/sys/seam"
)

// process is one execution of the daemon.
type process struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when it has exited
	err  error         // from Wait; valid after done
	// mayExit is set when a server was told to shut down.
	mayExit bool

	mu     sync.Mutex
	buffer strings.Builder // standard output and standard error
	// scanned is how much of the output was searched for panics.
	scanned int
}

// launch starts the daemon on the host of a node. The process is killed when the run ends.
func (w *world) launch(n *node, stdin string, args ...string) *process {
	p := &process{cmd: exec.Command(daemon, args...), done: make(chan struct{})}
	p.cmd.Env = append(os.Environ(), "LIFECYCLE_CLOCK="+n.clockFile)
	p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = strings.NewReader(stdin), p, p
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // an interrupted test runs no cleanup
	w.must(p.cmd.Start())
	go func() {
		defer close(p.done)
		p.err = p.cmd.Wait()
	}()
	w.t.Cleanup(func() {
		p.signal(syscall.SIGKILL)
		<-p.done
	})
	n.processes = append(n.processes, p)
	return p
}

// wait returns the exit status of a process.
func (w *world) wait(p *process) error {
	w.t.Helper()
	w.eventually("cryptoserved "+p.cmd.Args[1]+" exits", func() error {
		if !p.exited() {
			return errPending
		}
		return nil
	})
	return p.err
}

// succeed waits for a process that must exit with status 0.
func (w *world) succeed(p *process) {
	w.t.Helper()
	if err := w.wait(p); err != nil {
		w.t.Fatalf("cryptoserved %s: %v\n%s", p.cmd.Args[1], err, p.tail())
	}
}

// awaitLine waits for a line of output that starts with a word, and returns the rest of the line.
func (w *world) awaitLine(p *process, word string) (rest string) {
	w.t.Helper()
	line := regexp.MustCompile(`(?m)^` + word + ` +(.*)\n`)
	w.eventually("cryptoserved "+p.cmd.Args[1]+" prints "+word, func() error {
		exited := p.exited()
		match := line.FindStringSubmatch(p.output())
		switch {
		case match != nil:
			rest = match[1]
			return nil
		case exited:
			w.t.Fatalf("cryptoserved %s: %v\n%s", p.cmd.Args[1], p.err, p.tail())
		}
		return errPending
	})
	return rest
}

func (p *process) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.buffer.Write(b)
}

func (p *process) output() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.buffer.String()
}

// unscanned returns the complete lines that were written since the last call.
func (p *process) unscanned() string {
	text := p.output()[p.scanned:]
	text = text[:strings.LastIndexByte(text, '\n')+1]
	p.scanned += len(text)
	return text
}

// tail returns the last lines of output.
func (p *process) tail() string {
	lines := strings.Split(strings.ReplaceAll(p.output(), seam.RoundMarker+"\n", ""), "\n")
	return strings.Join(lines[max(0, len(lines)-20):], "\n")
}

func (p *process) signal(s syscall.Signal) {
	_ = p.cmd.Process.Signal(s) // fails only if the process has exited
}

func (p *process) exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}
