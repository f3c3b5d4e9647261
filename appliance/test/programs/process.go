package programs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Process is a command that runs in the background.
type Process struct {
	Cmd *exec.Cmd
	// Output collects the standard output and standard error that the command does not send elsewhere.
	Output *Buffer
	// Lines delivers the standard output if Cmd.Stdout is ToLines(). It is closed when the process has exited.
	Lines <-chan string

	done chan struct{}
	err  error // valid after done
}

// Start starts a command. The caller must stop it.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := &Process{Cmd: cmd, Output: new(Buffer), done: make(chan struct{})}
	if cmd.Stdout == nil {
		cmd.Stdout = p.Output
	}
	if cmd.Stderr == nil {
		cmd.Stderr = p.Output
	}
	splitter, split := cmd.Stdout.(*lineSplitter)
	if split {
		p.Lines = splitter.lines
	}
	started := make(chan error)
	go func() {
		defer close(p.done)
		runtime.LockOSThread() // Pdeathsig fires when the starting thread exits, so keep it alive
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			p.err = cmd.Wait()
		}
		if split {
			splitter.finish()
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return p, nil
}

// StartUntilCleanup starts a command, and stops it with a signal when the test ends.
func StartUntilCleanup(tb testing.TB, cmd *exec.Cmd, stop syscall.Signal) *Process {
	tb.Helper()
	p, err := Start(cmd)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := p.Stop(stop); err != nil {
			tb.Error(err)
		}
	})
	return p
}

// Done is closed when the process has exited and its output is complete. A child that inherited an output delays
// this, unless that output is a file.
func (p *Process) Done() <-chan struct{} { return p.done }

// Exited reports whether Done is closed.
func (p *Process) Exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Wait waits for Done and returns the result of Cmd.Wait. It may be called repeatedly.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// Stop sends a signal, unless the process has exited, and waits for Done. With Setpgid, the whole process group gets
// the signal. Stop fails only if it cannot send the signal; Wait returns the exit status.
func (p *Process) Stop(signal syscall.Signal) error {
	var err error
	switch attributes := p.Cmd.SysProcAttr; {
	case p.Exited(): // its ID may have been reused
	case attributes != nil && attributes.Setpgid:
		err = syscall.Kill(-p.Cmd.Process.Pid, signal)
	default:
		err = p.Cmd.Process.Signal(signal)
	}
	if err != nil && !errors.Is(err, os.ErrProcessDone) && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("stop %s: %w", p.Cmd.Path, err)
	}
	<-p.done
	return nil
}

// Await polls until ready returns true. It fails if the process exits first, or after a timeout other than zero.
func (p *Process) Await(timeout time.Duration, ready func() bool) error {
	for expired := after(timeout); ; {
		exited := p.Exited() // before ready, which then sees all output
		if ready() {
			return nil
		}
		if exited {
			return fmt.Errorf("%s exited (%v):\n%s", p.Cmd.Path, p.Cmd.ProcessState, p.Output)
		}
		select {
		case <-expired:
			return fmt.Errorf("%s is not ready after %v:\n%s", p.Cmd.Path, timeout, p.Output)
		case <-p.done:
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// AwaitLine reads Lines until one starts with prefix, and returns the rest of that line. It fails as Await does.
func (p *Process) AwaitLine(timeout time.Duration, prefix string) (string, error) {
	skipped := ""
	for expired := after(timeout); ; {
		select {
		case line, ok := <-p.Lines:
			if !ok {
				<-p.done
				return "", fmt.Errorf("%s exited (%v) before it printed a line with the prefix %q:\n%s%s",
					p.Cmd.Path, p.Cmd.ProcessState, prefix, skipped, p.Output)
			}
			if rest, found := strings.CutPrefix(line, prefix); found {
				return rest, nil
			}
			skipped += line + "\n"
		case <-expired:
			return "", fmt.Errorf("%s printed no line with the prefix %q within %v:\n%s%s",
				p.Cmd.Path, prefix, timeout, skipped, p.Output)
		}
	}
}

// after is like time.After, but never fires for zero.
func after(timeout time.Duration) <-chan time.Time {
	if timeout == 0 {
		return nil
	}
	return time.After(timeout)
}
