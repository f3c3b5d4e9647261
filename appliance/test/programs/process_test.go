package programs

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

func requireError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}
}

func TestLinesAreSeparateFromOutput(t *testing.T) {
	cmd := exec.Command("sh", "-c", `echo log >&2; printf 'first\nrea'; printf 'dy here\nlast'; exit 3`)
	cmd.Stdout = ToLines()
	p := StartUntilCleanup(t, cmd, syscall.SIGKILL)
	if rest, err := p.AwaitLine(0, "ready "); rest != "here" {
		t.Fatalf("got %q, %v, want the rest of the second line", rest, err)
	}
	_, err := p.AwaitLine(0, "first")
	requireError(t, err, "(exit status 3) before it printed a line with the prefix \"first\":\nlast\nlog\n")
	requireError(t, p.Await(0, func() bool { return false }), "exited (exit status 3):\nlog\n")
	requireError(t, p.Wait(), "exit status 3")
}

func TestUnreadLinesDoNotBlock(t *testing.T) {
	cmd := exec.Command("seq", fmt.Sprint(2*maxUnreadLines))
	cmd.Stdout = ToLines()
	p := StartUntilCleanup(t, cmd, syscall.SIGKILL)
	if err := p.Wait(); err != nil || <-p.Lines != "1" {
		t.Errorf("got %v, want a clean exit that keeps the first line", err)
	}
}

func TestFailedStartAndTimeouts(t *testing.T) {
	_, err := Start(exec.Command(t.TempDir() + "/missing"))
	requireError(t, err, "no such file")
	p := StartUntilCleanup(t, exec.Command("sleep", "3600"), syscall.SIGKILL)
	requireError(t, p.Await(time.Nanosecond, p.Exited), "not ready after")
	_, err = p.AwaitLine(time.Nanosecond, "ready")
	requireError(t, err, "printed no line")
}

// The child holds the output open, so the cleanup returns only if the signal reaches it too.
func TestCleanupStopsTheProcessGroup(t *testing.T) {
	var p *Process
	t.Cleanup(func() { requireError(t, p.Wait(), "terminated") })
	cmd := exec.Command("sh", "-c", "sleep 3600 & echo out; echo err >&2; wait")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p = StartUntilCleanup(t, cmd, syscall.SIGTERM)
	if err := p.Await(0, func() bool { return p.Output.String() == "out\nerr\n" }); err != nil {
		t.Fatal(err)
	}
}
