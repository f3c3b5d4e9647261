// Command messageclient is the Go client of api/python/tests/bench_messages.py, which builds it with the SDK of each
// source tree that it compares.
//
// It takes the cluster and the credential from the SDK's environment variables. For each input line "OPERATION SIZE
// CALLS", it repeats "encrypt" or "decrypt" on a message of that size, and prints its CPU time per call in seconds.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"syscall"
	"time"

	"cryptoserve/api/sdk"
)

const contextName = "user-pii"

func main() {
	if err := serve(context.Background()); !errors.Is(err, io.EOF) {
		log.Fatal(err)
	}
}

func serve(ctx context.Context) error {
	app, err := sdk.Open(ctx, sdk.Config{})
	if err != nil {
		return err
	}

	for {
		var operation string
		var size, calls int
		if _, err := fmt.Scanln(&operation, &size, &calls); err != nil {
			return err
		}

		spent, err := measure(ctx, app, operation, size, calls)
		if err != nil {
			return err
		}
		fmt.Println(spent.Seconds() / float64(calls))
	}
}

// measure returns the CPU time of all calls.
func measure(ctx context.Context, app *sdk.App, operation string, size, calls int) (time.Duration, error) {
	input := make([]byte, size)
	_, _ = rand.Read(input) // never fails

	call := app.Encrypt
	if operation == "decrypt" {
		ciphertext, err := app.Encrypt(ctx, contextName, input)
		if err != nil {
			return 0, err
		}
		call = app.Decrypt
		input = ciphertext
	}

	began := cpuTime()
	for range calls {
		if _, err := call(ctx, contextName, input); err != nil {
			return 0, err
		}
	}
	return cpuTime() - began, nil
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
