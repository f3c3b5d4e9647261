package testenv

import (
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Each probe must fail and name the capability if only that capability is missing, as for root in a container.
func TestProbesDetectMissingCapability(t *testing.T) {
	Slow(t)
	for _, tt := range []struct {
		probe   func() error
		missing capability
	}{
		{CanMount, capability{unix.CAP_SYS_ADMIN, "CAP_SYS_ADMIN"}},
		{CanManageNetworks, capability{unix.CAP_SYS_ADMIN, "CAP_SYS_ADMIN"}},
		{CanManageNetworks, capability{unix.CAP_NET_ADMIN, "CAP_NET_ADMIN"}},
		{CanSwitchUser, capability{unix.CAP_SETUID, "CAP_SETUID"}},
		{CanSwitchUser, capability{unix.CAP_CHOWN, "CAP_CHOWN"}},
		{CanInspectProcesses, capability{unix.CAP_SYS_PTRACE, "CAP_SYS_PTRACE"}},
	} {
		t.Run(tt.missing.name, func(t *testing.T) {
			Require(t, tt.probe())
			// Capabilities belong to a thread. This one is never unlocked, so it ends with the subtest.
			runtime.LockOSThread()
			header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
			var sets [2]unix.CapUserData
			if err := unix.Capget(&header, &sets[0]); err != nil {
				t.Fatal(err)
			}
			sets[0].Effective &^= 1 << tt.missing.number
			if err := unix.Capset(&header, &sets[0]); err != nil {
				t.Fatal(err)
			}
			if err := tt.probe(); err == nil || !strings.Contains(err.Error(), tt.missing.name) {
				t.Errorf("got %v, want an error naming %s", err, tt.missing.name)
			}
		})
	}
}
