package subprocess

import (
	"math"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// selfCommand returns the command that runs this very program, also after its file was replaced. The child dies with its parent and
// inherits no descriptor, not even one that this process inherited.
func selfCommand() *exec.Cmd {
	_ = unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC) // all that Go opened is marked already
	c := exec.Command("/proc/self/exe", arguments...)
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return c
}

// harden keeps the PIN and the module's keys out of core files, swap space and the reach of other processes.
func harden() error {
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return err
	}
	// Only a process that may lock any amount can do without the risk of running out of it.
	unlimited := unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY}
	if unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unlimited) == nil {
		_ = unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | unix.MCL_ONFAULT)
	}
	return nil
}
