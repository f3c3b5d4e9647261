package testenv

import (
	"errors"
	"fmt"
	"os/exec"
)

// HasPrograms returns an error that names each program that is not in PATH.
func HasPrograms(names ...string) error {
	var errs []error
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// CanMount returns nil if the test may mount file systems.
func CanMount() error { return describe("mount a file system", probeMount()) }

// CanManageNetworks returns nil if the test may create network namespaces, configure them and capture their packets.
func CanManageNetworks() error { return describe("manage network namespaces", probeNetworks()) }

// CanSwitchUser returns nil if the test may change the owner of files and run processes as another user.
func CanSwitchUser() error { return describe("run a process as another user", probeSwitchUser()) }

// CanInspectProcesses returns nil if the test may read the /proc entries of a process that is not dumpable, such as
// the daemon or the PKCS#11 helper process.
func CanInspectProcesses() error { return describe("inspect a non-dumpable process", probeInspect()) }

func describe(privilege string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot %s: %w; run the test as root with full capabilities", privilege, err)
}
