package cmdutil_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"

	"cryptoserve/appliance/cmd/cmdutil"
)

// child is the environment variable that makes the test binary run as the child process under test.
const child = "ENDING_CHILD"

func TestMain(m *testing.M) {
	if os.Getenv(child) == "" {
		os.Exit(m.Run())
	}
	ctx, stop := cmdutil.SignalContext()
	defer stop()
	_, _ = os.Stdout.WriteString("ready\n")
	_, _ = io.Copy(io.Discard, os.Stdin) // wait until the test has closed the stdout pipe
	if _, err := os.Stdout.WriteString("nobody reads this\n"); err == nil {
		os.Exit(3)
	}
	_, _ = os.Stderr.WriteString("still there\n")
	<-ctx.Done()
	os.Exit(7)
}

func TestSignalsEndAProgramInOrder(t *testing.T) {
	// Under nohup, child processes would otherwise inherit the ignored SIGHUP.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	for _, s := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM} {
		c := exec.CommandContext(t.Context(), os.Args[0])
		c.Env = append(os.Environ(), child+"=1")
		in, err := c.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		out, err := c.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		said, err := c.StderrPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		if line, err := bufio.NewReader(out).ReadString('\n'); err != nil {
			t.Fatalf("%q, %v", line, err)
		}
		if err := out.Close(); err != nil {
			t.Fatal(err)
		}
		if err := in.Close(); err != nil {
			t.Fatal(err)
		}
		if line, err := bufio.NewReader(said).ReadString('\n'); err != nil {
			t.Errorf("a closed pipe ended it: %q, %v", line, err)
		}
		if err := c.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
		if err := c.Wait(); c.ProcessState.ExitCode() != 7 {
			t.Errorf("signal %v: got %v, want exit code 7", s, err)
		}
	}
}
