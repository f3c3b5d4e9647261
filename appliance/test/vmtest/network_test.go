//go:build e2e

package vmtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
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
	socket    string
	api, ssh  string // loopback addresses that are forwarded to address
}

// startNetwork starts an Ethernet hub with a DHCP server. It is a process of its own, so that it outlives a power cut.
func startNetwork(t *testing.T, machines int) (ports []port) {
	dir := t.TempDir()
	host := "user,id=host,restrict=on,ipv6=off,net=192.0.2.0/24,host=" + gateway
	cmd := exec.Command("qemu-system-x86_64", "-machine", "none", "-nodefaults", "-display", "none")

	for number := 1; number <= machines; number++ {
		p := port{
			name:    fmt.Sprintf("node-%d.example.com", number),
			mac:     fmt.Sprintf("52:54:00:00:00:%02d", number),
			address: fmt.Sprintf("192.0.2.%d", 100+number),
			socket:  filepath.Join(dir, fmt.Sprint(number)),
			api:     programs.FreeAddress(t),
			ssh:     programs.FreeAddress(t),
		}
		ports = append(ports, p)

		host += fmt.Sprintf(",hostfwd=tcp:%s-%s:8443,hostfwd=tcp:%s-%[2]s:22", p.api, p.address, p.ssh)
		cmd.Args = append(cmd.Args,
			"-netdev", fmt.Sprintf("stream,id=cable%d,server=on,addr.type=unix,addr.path=%s", number, p.socket),
			"-netdev", fmt.Sprintf("hubport,id=port%d,hubid=0,netdev=cable%[1]d", number))
	}

	cmd.Args = append(cmd.Args, "-netdev", host, "-netdev", "hubport,id=uplink,hubid=0,netdev=host")
	hub := startQEMU(t, cmd)

	for _, p := range ports {
		listening := func() bool {
			_, err := os.Stat(p.socket)
			return err == nil
		}
		if err := hub.Await(patience, listening); err != nil {
			t.Fatal(err)
		}
	}
	return ports
}

// startQEMU starts a process that ends with the test, even if the test times out.
func startQEMU(t *testing.T, cmd *exec.Cmd) *programs.Process {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return programs.StartUntilCleanup(t, cmd, syscall.SIGKILL)
}
