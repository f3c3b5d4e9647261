package subprocess

import (
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"syscall"

	"cryptoserve/hsm/internal/p11"
)

// The command lines that select helper mode. They differ only so that an operator can tell the processes apart.
var (
	moduleArguments = []string{"hsm", "serve-module"}
	storeArguments  = []string{"hsm", "serve-store"}
)

// socket is the helper's file descriptor for the connection to the daemon.
const socket = 3

// init runs the PKCS#11 helper instead of main if the command line selects it, so any binary that imports
// this package can act as the helper. It runs before the daemon's packages are initialized. Initializing them would
// make the helper take ten times as long to start and use several times as much memory.
func init() {
	if len(os.Args) != 3 || !slices.Equal(os.Args[1:], moduleArguments) && !slices.Equal(os.Args[1:], storeArguments) {
		return
	}
	// The main goroutine is locked to its thread during package initialization, which would slow every call, so serve
	// from a new goroutine.
	go func() { os.Exit(run()) }()
	select {}
}

func run() int {
	// Keep running when a signal is sent to the whole process group or systemd unit, because the daemon needs the HSM
	// during shutdown. The signals are caught rather than ignored, because processes started by the module would
	// inherit an ignored disposition.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	debug.SetTraceback("none")
	err := syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{})
	if err == nil {
		err = harden()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "failed to protect the PKCS#11 helper process's memory:", err)
		return 1
	}
	if kind, err := syscall.GetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_TYPE); err != nil || kind != syscall.SOCK_STREAM {
		fmt.Fprintln(os.Stderr, "this is an internal command that only the daemon may run")
		return 2
	}
	syscall.CloseOnExec(socket) // do not leak the socket to the module's child processes
	s := newServer(os.NewFile(socket, "daemon"), func(path, parameters string) (p11.Module, error) { return p11.Load(path, parameters) })
	if err := s.serve(); err != nil {
		fmt.Fprintln(os.Stderr, "PKCS#11 helper process failed:", err)
		return 1
	}
	return 0
}
