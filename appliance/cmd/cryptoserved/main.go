// Command cryptoserved is the daemon of the CryptoServe appliance.
package main

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"cryptoserve/appliance"
	"cryptoserve/appliance/cmd/cmdutil"
	"cryptoserve/engine/sys/atomicfile"
)

// Exit codes, the same for both programs.
const (
	exitError  = 1
	exitUsage  = 2
	exitDenied = 3 // the token refused the PIN: starting again would use up another try
)

// Where the supervisor sets restartVariable it starts the program that is installed whenever this one ends with
// exitUpgrade; the unit of the package does. Anywhere else the program goes on as the installed one by itself.
const (
	restartVariable = "CRYPTOSERVE_STARTS_AGAIN"
	exitUpgrade     = 75
)

func main() {
	ctx, stop := cmdutil.SignalContext(len(os.Args) > 1 && os.Args[1] == "serve") // which reads its configuration again
	root := newRootCommand(os.Stdout, os.Stderr)
	root.AddCommand(cmdutil.ManCommand("8"))
	err := root.ExecuteContext(ctx)
	stop()
	if errors.Is(err, appliance.ErrSealed) { // a new process in the same place: nothing of this one's memory is left
		err = syscall.Exec("/proc/self/exe", os.Args, os.Environ()) // #nosec G204 G702 -- this program itself
	}
	if errors.Is(err, appliance.ErrUpgrade) {
		if os.Getenv(restartVariable) != "" {
			os.Exit(exitUpgrade)
		}
		err = appliance.RunInstalled()
	}
	if err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, "cryptoserved:", atomicfile.Explain(err))
	os.Exit(exitCode(err))
}

func exitCode(err error) int {
	var usage usageError
	switch {
	case errors.As(err, &usage):
		return exitUsage
	case errors.Is(err, appliance.ErrPIN):
		return exitDenied
	default:
		return exitError
	}
}

// usageError is a mistake in how the program was called.
type usageError struct{ error }
