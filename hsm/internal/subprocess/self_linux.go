package subprocess

import (
	"math"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// selfCommand returns a command that runs the current executable, even if its file was replaced. The child is killed
// when its parent exits and inherits no stray file descriptors.
func selfCommand(arguments []string) *exec.Cmd {
	_ = unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC) // mark inherited descriptors close-on-exec; Go marks its own
	c := exec.Command("/proc/self/exe", arguments...)                // #nosec G204 -- runs this binary
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return c
}

// harden keeps the PIN and the module's keys out of core dumps and swap, and prevents other processes from reading them.
func harden() error {
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return err
	}
	// Lock memory only if RLIMIT_MEMLOCK can be made unlimited. With a finite limit, later allocations could fail.
	unlimited := unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY}
	if unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unlimited) == nil {
		_ = unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | unix.MCL_ONFAULT)
	}
	return nil
}
