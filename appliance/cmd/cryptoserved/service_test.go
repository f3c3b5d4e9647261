package main

import (
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

func TestCommandLineForService(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("file", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for typed, want := range map[string]string{
		"cluster promote --credential f --config c --primary-is-fenced": "cluster promote --config=<c> --credential=<f> " +
			"--primary-is-fenced=true --",
		"join csj1_code --config c":                            "join --config=<c> -- csj1_code",
		"restore --config c file":                              "restore --config=<c> -- <file>",
		"config check file":                                    "config check -- <file>",
		"recover-access --config c --role owner --role viewer": "recover-access --config=<c> --role=owner,viewer --",
		"hsm change-pin --config c --pin-file /pin file":       "hsm change-pin --config=<c> --pin-file=/pin -- <file>",
		// These run as their caller.
		"dev --dir d --config c":                     "",
		"certificate request --config c --key-out k": "",
		"audit verify file":                          "",
	} {
		c, rest, err := newRootCommand(io.Discard, io.Discard).Find(strings.Fields(typed))
		if err == nil {
			err = c.ParseFlags(rest)
		}
		var line []string
		if err == nil && nodeConfigFile(c, c.Flags().Args()) != "" {
			line, err = commandLine(c, c.Flags().Args(), func(path string) (string, error) { return "<" + path + ">", nil })
		}
		if got := strings.Join(line, " "); got != want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", typed, got, err, want)
		}
	}
}

// A signal that is not held terminates the test process.
func TestRepeatedSignalsAreHeld(t *testing.T) {
	defer holdSignals()()
	runtime.LockOSThread() // a signal to the calling thread is delivered before the system call returns
	defer runtime.UnlockOSThread()
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		first := make(chan os.Signal, 1)
		signal.Notify(first, sig)
		signal.Stop(first) // as after the first signal
		if err := syscall.Tgkill(os.Getpid(), syscall.Gettid(), sig); err != nil {
			t.Fatal(err)
		}
	}
}
