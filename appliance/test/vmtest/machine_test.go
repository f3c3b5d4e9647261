//go:build e2e

package vmtest

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/appliance/test/programs"
)

var image = flag.String("image", "", "absolute path of the qcow2 image")

// patience limits each wait. An emulated boot takes minutes on a busy host.
const patience = 20 * time.Minute

const userData = `#cloud-config
ssh_authorized_keys: [%q]
bootcmd: ["sed -i 's/^#names:.*/names: [%s, localhost]/' /etc/cryptoserve/config.yaml"]
ntp: {servers: [127.0.0.1]}
`

const networkConfig = `version: 2
ethernets:
  forwarded:
    match: {macaddress: "52:54:00:00:00:01"}
    dhcp4: true
  cluster:
    match: {macaddress: %q}
    addresses: [%s/24]
`

// machine is a running copy of the image.
type machine struct {
	t        *testing.T
	dir      string
	address  string // on the link between the two machines
	api, ssh string // forwarded loopback addresses
	qemu     *programs.Process
	consumed int // bytes of serial output that awaitConsole has passed
}

// boot starts machine 1 or 2 on a 12 GiB disk. The directory link holds the sockets that connect the two.
func boot(t *testing.T, number int, link string, hardware ...string) *machine {
	m := &machine{
		t: t, dir: t.TempDir(), address: fmt.Sprintf("192.0.2.%d", number),
		api: programs.FreeAddress(t), ssh: programs.FreeAddress(t),
	}
	mac := fmt.Sprintf("52:54:00:00:01:%02d", number)
	m.host("qemu-img", "create", "-f", "qcow2", "-F", "qcow2", "-b", *image, "disk.qcow2", "12G")
	m.host("ssh-keygen", "-t", "ed25519", "-N", "", "-f", "key")
	m.host("mformat", "-C", "-f", "1440", "-v", "CIDATA", "-i", "seed.img", "::")
	for name, text := range map[string]string{
		"meta-data":      fmt.Sprintf("instance-id: node-%d\nlocal-hostname: node-%[1]d\n", number),
		"user-data":      fmt.Sprintf(userData, m.host("cat", "key.pub"), m.address),
		"network-config": fmt.Sprintf(networkConfig, mac, m.address),
	} {
		m.check(os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600))
		m.host("mcopy", "-i", "seed.img", name, "::")
	}
	cmd := exec.Command("qemu-system-x86_64", append(hardware,
		"-accel", "tcg", "-m", "2048", "-nodefaults", "-vga", "std", "-display", "none", "-serial", "stdio",
		// The guest's clock counts instructions, so that a busy host does not trigger its timeouts.
		"-icount", "shift=1",
		"-drive", "if=none,id=root,file=disk.qcow2,cache=unsafe",
		"-drive", "if=virtio,format=raw,readonly=on,file=seed.img",
		"-device", "virtio-rng-pci",
		"-netdev", fmt.Sprintf("user,restrict=on,id=host,hostfwd=tcp:%s-:8443,hostfwd=tcp:%s-:22", m.api, m.ssh),
		"-device", "virtio-net-pci,netdev=host,romfile=,mac=52:54:00:00:00:01",
		"-netdev", fmt.Sprintf("dgram,id=link,local.type=unix,local.path=%s/%d,remote.type=unix,remote.path=%[1]s/%[3]d",
			link, number, 3-number),
		"-device", "virtio-net-pci,netdev=link,romfile=,mac="+mac)...)
	cmd.Dir = m.dir
	m.qemu = programs.StartUntilCleanup(t, cmd, syscall.SIGKILL)
	return m
}

func (m *machine) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("%s: %s", m.address, setupCode.ReplaceAllString(err.Error(), "[setup code]"))
	}
}

// await retries until attempt succeeds.
func (m *machine) await(attempt func() error) {
	m.t.Helper()
	deadline := time.Now().Add(patience)
	for err := attempt(); err != nil; err = attempt() {
		if m.qemu.Exited() || time.Now().After(deadline) {
			m.check(fmt.Errorf("%w\n%s", err, m.qemu.Output))
		}
		time.Sleep(time.Second)
	}
}

// run runs a program on the test's host and returns its standard output.
func (m *machine) run(input, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir = m.dir
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func (m *machine) host(program string, args ...string) string {
	m.t.Helper()
	out, err := m.run("", program, args...)
	m.check(err)
	return out
}

// tryRoot runs a script as root in the machine. It fails if the SSH host key has changed since the first call.
func (m *machine) tryRoot(script string) (string, error) {
	return m.run(script, "ssh", "-F", "none", "-i", "key", "-o", "IdentityAgent=none", "-o", "BatchMode=yes",
		"-o", "UserKnownHostsFile=known_hosts", "-o", "StrictHostKeyChecking=accept-new", "-o", "ConnectTimeout=120",
		"ssh://debian@"+m.ssh, "sudo bash -e")
}

func (m *machine) root(script string) string {
	m.t.Helper()
	out, err := m.tryRoot(script)
	m.check(err)
	return out
}

func (m *machine) awaitRoot(script string) {
	m.t.Helper()
	m.await(func() error {
		_, err := m.tryRoot(script)
		return err
	})
}
