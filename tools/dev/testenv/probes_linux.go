package testenv

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// Where possible, the probes test for a privilege by attempting the operation. Checking for root is not enough: root in
// a default container lacks most capabilities, and a seccomp filter or a security module can deny an operation that the
// capabilities allow.

func probeMount() (err error) {
	dir, err := os.MkdirTemp("", "testenv")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(dir)) }()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=4k"); err != nil {
		return fmt.Errorf("mount needs CAP_SYS_ADMIN: %w", err)
	}
	return unix.Unmount(dir, unix.MNT_DETACH)
}

func probeNetworks() error {
	if err := runWith(&syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET}); err != nil {
		return fmt.Errorf("CLONE_NEWNET needs CAP_SYS_ADMIN: %w", err)
	}
	return hasCapabilities(capability{unix.CAP_NET_ADMIN, "CAP_NET_ADMIN"}, capability{unix.CAP_NET_RAW, "CAP_NET_RAW"})
}

func probeSwitchUser() error {
	const nobody = 65534
	if err := runWith(&syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}); err != nil {
		return fmt.Errorf("setuid needs CAP_SETUID and CAP_SETGID: %w", err)
	}
	return hasCapabilities(capability{unix.CAP_CHOWN, "CAP_CHOWN"}, capability{unix.CAP_KILL, "CAP_KILL"}, dacOverride)
}

func probeInspect() error {
	return hasCapabilities(capability{unix.CAP_SYS_PTRACE, "CAP_SYS_PTRACE"}, dacOverride)
}

// runWith runs a no-op child process with the given attributes. Probing in a child leaves the test process unchanged.
func runWith(attributes *syscall.SysProcAttr) error {
	cmd := exec.Command("/bin/sh", "-c", ":")
	cmd.SysProcAttr = attributes
	return cmd.Run()
}

type capability struct {
	number uint
	name   string
}

var dacOverride = capability{unix.CAP_DAC_OVERRIDE, "CAP_DAC_OVERRIDE"}

// hasCapabilities returns an error for the first capability that is not in the effective set.
func hasCapabilities(wanted ...capability) error {
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return fmt.Errorf("capget: %w", err)
	}
	for _, c := range wanted {
		if sets[c.number/32].Effective&(1<<(c.number%32)) == 0 {
			return fmt.Errorf("%s is missing", c.name)
		}
	}
	return nil
}
