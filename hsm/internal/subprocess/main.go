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

// arguments tell a program that it is the child.
var arguments = []string{"hsm", "serve-module"}

// socket is the descriptor that the child speaks through.
const socket = 3

// Any program with this package can be the child. That is decided here, before the packages of the daemon are initialised, because
// they would take ten times as long and several times the memory of all that the child needs.
func init() {
	if len(os.Args) != 3 || !slices.Equal(os.Args[1:], arguments) {
		return
	}
	// The main goroutine is bound to its thread during initialisation, which would slow each call.
	go func() { os.Exit(run()) }()
	select {}
}

func run() int {
	// A signal to the whole process group or unit is for the parent, which still needs the token to shut down.
	// Programs that the module starts would inherit signals that are ignored, not those that nobody looks at.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	debug.SetTraceback("none")
	err := syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{})
	if err == nil {
		err = harden()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "protect the memory of the PKCS#11 module:", err)
		return 1
	}
	if kind, err := syscall.GetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_TYPE); err != nil || kind != syscall.SOCK_STREAM {
		fmt.Fprintln(os.Stderr, "this command is for the daemon itself")
		return 2
	}
	syscall.CloseOnExec(socket) // for programs that the module starts
	s := newServer(os.NewFile(socket, "daemon"), func(path, parameters string) (p11.Module, error) { return p11.Load(path, parameters) })
	if err := s.serve(); err != nil {
		fmt.Fprintln(os.Stderr, "serve the PKCS#11 module:", err)
		return 1
	}
	return 0
}
