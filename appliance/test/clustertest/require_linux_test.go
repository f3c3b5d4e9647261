package clustertest

import (
	"context"
	"os/exec"
	"testing"
	"time"
)

func noError(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func mustRun(tb testing.TB, program string, args ...string) {
	tb.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		tb.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
}

// eventually repeats try until it succeeds. It returns the last error after settleTimeout.
func eventually(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()

	for {
		err := try()
		if err == nil || sleep(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}
