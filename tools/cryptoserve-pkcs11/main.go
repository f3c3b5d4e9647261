// Command cryptoserve-pkcs11 is the PKCS#11 helper process of libcryptoserve-pkcs11.so, which starts it. It turns the
// library's requests into API calls, and keeps nothing but connections. See DESIGN.md.
package main

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"golang.org/x/sys/unix"

	"cryptoserve/appliance/release"
)

// version is the version of this build. The Makefile overrides it with the linker to identify the commit.
var version = release.Version

// controlFD is the socket on which the library passes new channels.
const controlFD = 3

func main() {
	var err error
	switch {
	case len(os.Args) == 2 && os.Args[1] == "launch":
		err = launch()
	case len(os.Args) == 2 && os.Args[1] == "serve":
		err = serve()
	default:
		err = fmt.Errorf("version %s; do not run this program, but load libcryptoserve-pkcs11.so", version)
	}
	if err != nil {
		_, _ = fmt.Fprintln(os.Stderr, "cryptoserve-pkcs11:", err)
		os.Exit(1)
	}
}

// threads returns the helper's GOMAXPROCS. It mostly waits, and leaves the other cores to the host.
func threads() int { return max(1, runtime.GOMAXPROCS(0)/4) }

// launch starts the helper and does not wait for it, so that the helper is no child of the host.
func launch() error {
	// The runtime's monitor thread wakes every 20 µs, which takes a tenth of the helper's CPU time. The helper inherits
	// this thread's timer slack. With more threads, the slack would also delay work stealing.
	if threads() == 1 {
		runtime.LockOSThread()
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(time.Millisecond), 0, 0, 0) // only an optimization
	}

	withholdDescriptors("/proc/self/fd")
	files := []*os.File{os.Stdin, os.Stdout, os.Stderr, os.NewFile(controlFD, "control")}
	// #nosec G702 -- the library passes this program's absolute path
	_, err := os.StartProcess(os.Args[0], []string{os.Args[0], "serve"}, &os.ProcAttr{Dir: "/", Files: files})
	return err
}

// serve returns when the host's last process closes the control socket.
func serve() error {
	// Keep PINs out of core dumps and away from debuggers.
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return err
	}
	// Idle threads and collections of a small heap would take a quarter of the helper's CPU time.
	runtime.GOMAXPROCS(threads())
	debug.SetGCPercent(300)

	return serveControl(controlFD)
}
