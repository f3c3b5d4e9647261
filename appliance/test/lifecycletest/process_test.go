//go:build lifecycle

package lifecycletest

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/engine/sys/seam"
)

// process is one execution of the daemon.
type process struct {
	*programs.Process
	// mayExit is set when a server was told to shut down.
	mayExit bool
	// scanned is how much of the output was searched for panics.
	scanned int
}

// launch starts the daemon on the host of a node. The process is killed when the run ends.
func (w *world) launch(n *node, stdin string, args ...string) *process {
	cmd := exec.Command(w.program, args...)
	cmd.Env = append(os.Environ(), "LIFECYCLE_CLOCK="+n.clockFile)
	cmd.Stdin = strings.NewReader(stdin)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // an interrupted test runs no cleanup
	p := &process{Process: programs.StartUntilCleanup(w.t, cmd, syscall.SIGKILL)}
	n.processes = append(n.processes, p)
	return p
}

// wait returns the exit status of a process.
func (w *world) wait(p *process) error {
	w.t.Helper()
	w.eventually("cryptoserved "+p.Cmd.Args[1]+" exits", func() error {
		if !p.Exited() {
			return errPending
		}
		return nil
	})
	return p.Wait()
}

// succeed waits for a process that must exit with status 0.
func (w *world) succeed(p *process) {
	w.t.Helper()
	if err := w.wait(p); err != nil {
		w.t.Fatalf("cryptoserved %s: %v\n%s", p.Cmd.Args[1], err, p.tail())
	}
}

// awaitLine waits for a line of output that starts with a word, and returns the rest of the line.
func (w *world) awaitLine(p *process, word string) (rest string) {
	w.t.Helper()
	line := regexp.MustCompile(`(?m)^` + word + ` +(.*)\n`)
	w.eventually("cryptoserved "+p.Cmd.Args[1]+" prints "+word, func() error {
		exited := p.Exited()
		match := line.FindStringSubmatch(p.Output.String())
		switch {
		case match != nil:
			rest = match[1]
			return nil
		case exited:
			w.t.Fatalf("cryptoserved %s: %v\n%s", p.Cmd.Args[1], p.Wait(), p.tail())
		}
		return errPending
	})
	return rest
}

// unscanned returns the complete lines that were written since the last call.
func (p *process) unscanned() string {
	text := p.Output.String()[p.scanned:]
	text = text[:strings.LastIndexByte(text, '\n')+1]
	p.scanned += len(text)
	return text
}

// tail returns the last lines of output.
func (p *process) tail() string {
	lines := strings.Split(strings.ReplaceAll(p.Output.String(), seam.RoundMarker+"\n", ""), "\n")
	return strings.Join(lines[max(0, len(lines)-20):], "\n")
}

func (p *process) signal(s syscall.Signal) {
	_ = p.Cmd.Process.Signal(s) // fails only if the process has exited
}
