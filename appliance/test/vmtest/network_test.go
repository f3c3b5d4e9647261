//go:build e2e

package vmtest

import (
	"fmt"
	"os/exec"
	"syscall"
	"testing"

	"cryptoserve/appliance/test/programs"
)

// gateway is QEMU's router, which forwards nothing.
const gateway = "192.0.2.2"

// port is a machine's place on the network.
type port struct {
	name, mac string
	address   string // outside the DHCP range, so that only a static address makes the machine reachable
	cable     string // the -netdev argument that connects to the switch
	api, ssh  string // loopback addresses that are forwarded to address
}

// startNetwork starts a switch and a DHCP server. They run outside the machines, so that they outlive a power cut.
func startNetwork(t *testing.T, machines int) (ports []port) {
	cable := "stream,id=cable,server=off,addr.type=unix,addr.path=" + startSwitch(t)
	host := "user,id=host,restrict=on,ipv6=off,net=192.0.2.0/24,host=" + gateway

	for number := 1; number <= machines; number++ {
		p := port{
			name:    fmt.Sprintf("node-%d.example.com", number),
			mac:     fmt.Sprintf("52:54:00:00:00:%02d", number),
			address: fmt.Sprintf("192.0.2.%d", 100+number),
			cable:   cable,
			api:     programs.FreeAddress(t),
			ssh:     programs.FreeAddress(t),
		}
		ports = append(ports, p)

		host += fmt.Sprintf(",hostfwd=tcp:%s-%s:8443,hostfwd=tcp:%s-%[2]s:22", p.api, p.address, p.ssh)
	}

	startQEMU(t, exec.Command("qemu-system-x86_64", "-machine", "none", "-nodefaults", "-display", "none",
		"-netdev", host, "-netdev", "hubport,id=outside,hubid=0,netdev=host",
		"-netdev", cable, "-netdev", "hubport,id=inside,hubid=0,netdev=cable"))
	return ports
}

// startQEMU starts a process that ends with the test, even if the test times out.
func startQEMU(t *testing.T, cmd *exec.Cmd) *programs.Process {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return programs.StartUntilCleanup(t, cmd, syscall.SIGKILL)
}
