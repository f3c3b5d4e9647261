//go:build e2e

package vmtest

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/appliance/test/programs"
)

const (
	// patience limits each wait. An emulated boot takes minutes on a busy host.
	patience = 20 * time.Minute
	// upgradePatience is enough to install a kernel and all of Debian's other updates.
	upgradePatience = time.Hour
)

var (
	// Linux leaves an ISA display in text mode, in which the test can read it.
	biosAndVirtio = []string{"-machine", "pc", "-device", "isa-vga", "-device", "virtio-blk-pci,drive=root,bootindex=0"}
	uefiAndSATA   = []string{
		"-machine", "q35", "-bios", "/usr/share/ovmf/OVMF.fd", "-vga", "std", "-device", "ide-hd,drive=root,bootindex=0",
	}
)

// machine is a copy of an image.
type machine struct {
	port
	t        *testing.T
	dir      string
	hardware []string
	qemu     *programs.Process
	serial   io.Writer
	consumed int // bytes of serial output that awaitConsole has passed
	pictures int // screenshots so far

	commandLimit time.Duration
}

// newMachine returns a machine that has no disk yet.
func newMachine(t *testing.T, p port, hardware []string) *machine {
	m := &machine{port: p, t: t, dir: t.TempDir(), hardware: slices.Clone(hardware), commandLimit: patience}
	m.host("ssh-keygen", "-t", "ed25519", "-N", "", "-C", "test", "-f", "key")
	return m
}

func (m *machine) powerOn() {
	cmd := exec.Command("qemu-system-x86_64", m.hardware...)
	cmd.Dir = m.dir
	cmd.Args = append(cmd.Args,
		"-accel", "tcg", "-m", "2048", "-nodefaults", "-display", "none", "-serial", "stdio",
		// The guest's clock counts instructions, so that a busy host does not trigger its timeouts.
		"-icount", "shift=1",
		// QEMU 7.2 can corrupt the flags register in the kernel's allocator, which uses CMPXCHG16B if the CPU has it.
		"-cpu", "qemu64,-cx16",
		// With randomized addresses, QEMU translates each program again whenever it starts.
		"-smbios", "type=11,value=io.systemd.credential:sysctl.extra=kernel.randomize_va_space=0",
		"-qmp", "unix:"+monitorSocket+",server=on,wait=off",
		"-drive", "if=none,id=root,file=disk.qcow2",
		"-device", "virtio-rng-pci",
		"-netdev", m.cable,
		"-device", "virtio-net-pci,netdev=cable,romfile=,mac="+m.mac,
		"-chardev", "socket,id=agent,server=on,wait=off,path="+agentSocket,
		"-device", "virtio-serial",
		"-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0")

	serial, err := cmd.StdinPipe()
	m.check(err)

	m.serial = serial
	m.consumed = 0
	m.qemu = startQEMU(m.t, cmd)
}

// boot powers on a machine of this release, and skips GRUB's countdown, which takes minutes under emulation.
func (m *machine) boot() {
	m.powerOn()
	m.answerConsole(bootMenu, "\r")
}

// reboot leaves the machine on its way to GRUB's menu.
func (m *machine) reboot() {
	m.root("systemd-run --on-active=5 --timer-property=AccuracySec=1 systemctl reboot")
	m.consumed = len(m.qemu.Output.String())
}

func (m *machine) cutPower() { m.check(m.qemu.Stop(syscall.SIGKILL)) }

func (m *machine) step(text string) {
	m.t.Helper()
	m.t.Logf("%s %s: %s", time.Now().Format(time.TimeOnly), m.name, text)
}

// check ends the test after an error, and shows the end of the serial console's output.
func (m *machine) check(err error) {
	m.t.Helper()
	if err == nil {
		return
	}

	report := err.Error()
	if m.qemu != nil {
		report += "\nserial console:\n" + m.consoleTail()
	}
	m.t.Fatalf("%s: %s", m.name, setupCode.ReplaceAllString(report, "[setup code]"))
}

// await retries until attempt succeeds, or the machine has failed.
func (m *machine) await(attempt func() error) {
	m.t.Helper()
	deadline := time.Now().Add(patience)

	for err := attempt(); err != nil; err = attempt() {
		if failure := bootFailure.FindString(m.qemu.Output.String()); failure != "" {
			m.check(fmt.Errorf("%w\nafter %s", err, plainText(failure)))
		}
		if m.qemu.Exited() {
			m.check(err)
		}
		if time.Now().After(deadline) {
			m.screenshot("Timeout") // systemd reports its failures on the screen
			m.check(err)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

func (m *machine) writeFile(name, text string) string {
	path := filepath.Join(m.dir, name)
	m.check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// run runs a program on the test's host and returns its standard output.
func (m *machine) run(input, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), m.commandLimit)
	defer cancel()

	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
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
	// No command may read the rest of the script as its input.
	script = "{\n" + script + "\n} </dev/null"

	return m.run(script, "ssh", "-F", "none", "-i", "key", "-o", "IdentityAgent=none", "-o", "BatchMode=yes",
		"-o", "UserKnownHostsFile=known_hosts", "-o", "StrictHostKeyChecking=accept-new", "-o", "ConnectTimeout=120",
		"-o", "KexAlgorithms=curve25519-sha256", // the default is slow under emulation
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

// expect reports each command of a script that fails, and lets the test continue.
func (m *machine) expect(script string) {
	m.t.Helper()
	const prologue = `set +e; status=0; trap 'echo "failed: $BASH_COMMAND" >&2; status=1' ERR`

	if _, err := m.tryRoot(prologue + "\n" + script + "\nexit $status"); err != nil {
		m.t.Errorf("%s: %v", m.name, err)
	}
}
