//go:build e2e

package vmtest

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/appliance/test/doctest"
)

const (
	rebootNotice = "a reboot is needed"
	wrongAddress = "192.0.2.199"

	// outdatedPackages prints each installed package that the release's Debian repository has in another version.
	outdatedPackages = `awk 'NR == FNR { have[$1] = $2; next }
		$1 == "Package:" { name = $2 }
		$1 == "Version:" && name in have && have[name] != $2 "" { print name }
		' <(dpkg-query --show --showformat='${Package} ${Version}\n') /srv/cryptoserve/cryptoserve-vm-debian/Packages`
)

// testOfflineSite patches a machine that lacks Debian's security updates, and recovers from two mistakes during its reboot.
func testOfflineSite(t *testing.T) {
	t.Parallel()

	m := newMachine(t, startNetwork(t, 1)[0], biosAndVirtio)
	m.attachDisk(*outdatedImage)
	repository := m.attachRepository()

	m.step("boot an image without security updates")
	m.boot()
	m.configureHost()
	m.createAdministrator()

	m.step("set up and encrypt")
	access := m.awaitSetup("")
	app := m.encrypt(m.setUp(access, access.defaults()))

	m.step("update without the second repository")
	m.root("apt-get update --error-on=any -o Dir::Etc::SourceList=/dev/null") // leaves out Debian's mirrors

	m.step("upgrade from the release files")
	m.root("tar --extract --directory /srv/cryptoserve --file " + repository)
	m.patch()

	m.step("lose the password and the address, and reboot")
	m.root(`echo 'debian:a forgotten password' | chpasswd
		sed -i 's/` + m.address + `/` + wrongAddress + `/' /etc/netplan/90-cryptoserve-*.yaml`)
	kernelLine := m.kernelLine()
	m.reboot()
	m.resetPassword(kernelLine)

	m.step("correct the address")
	m.logInOnScreen()
	m.correctAddress()

	m.step("decrypt")
	m.awaitReady()
	m.checkDecrypts(app, m.address)
	m.checkMenuSettings()
	m.checkHost()
	m.expect(`test "$(readlink /vmlinuz)" = "boot/vmlinuz-$(uname -r)"
		test -z "$(/usr/lib/cryptoserve-vm/reboot-notice.sh /)"`)
}

// manual returns the code blocks of a section of the virtual appliance's page.
func (m *machine) manual(heading string) (blocks []string) {
	page, err := os.ReadFile("../../docs/start/vm.md")
	m.check(err)

	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, block := range doctest.Blocks(section) {
		blocks = append(blocks, strings.TrimSpace(block.Code))
	}

	if len(blocks) == 0 {
		m.t.Fatalf("the manual has no commands under %q", heading)
	}
	return blocks
}

// patch runs the manual's upgrade commands, which must install every Debian update.
func (m *machine) patch() {
	outdated := strings.Fields(m.root(outdatedPackages))
	if len(outdated) == 0 {
		m.t.Fatal("no package is outdated; run the test again once Debian has issued an update")
	}
	m.t.Logf("%d packages are outdated", len(outdated))

	output := m.upgrade(m.manual("Upgrade")[0])
	if left := m.root(outdatedPackages); left != "" {
		m.t.Errorf("want every package upgraded, but these remain:\n%s", left)
	}

	newKernel := m.root("readlink /vmlinuz") != "boot/vmlinuz-"+m.root("uname -r")
	needsReboot := newKernel || slices.Contains(outdated, "libc6")
	if needsReboot && !strings.Contains(output, rebootNotice) {
		m.t.Errorf("want %q after an update of the kernel or the C library, got:\n%s", rebootNotice, output)
	}
}

// kernelLine returns how far down GRUB's editor shows the linux command. A title and a blank line precede the commands.
func (m *machine) kernelLine() int {
	line, err := strconv.Atoi(m.root(`awk '/^menuentry/ { top = NR } top && $1 == "linux" { print NR - top + 1; exit }' \
		/boot/grub/grub.cfg`))
	m.check(err)
	return line
}

// resetPassword follows the manual to set consolePassword on a machine that is booting.
func (m *machine) resetPassword(kernelLine int) {
	const ctrlE, ctrlN, ctrlX = "\x05", "\x0e", "\x18"
	blocks := m.manual("Reset a forgotten password")

	m.awaitConsole(regexp.MustCompile(bootMenu))
	m.press("e")
	m.awaitScreen(regexp.MustCompile("setparams"))
	// These keys go to the serial port, because the BIOS would drop so many from the keyboard.
	m.answerConsole("setparams", strings.Repeat(ctrlN, kernelLine)+ctrlE+" "+blocks[0]+ctrlX)

	for command := range strings.Lines(blocks[1]) {
		m.awaitScreen(regexp.MustCompile(`root@\S+#\s+$`))
		m.press(strings.TrimSpace(command) + "\r")

		if strings.Contains(command, "passwd") {
			m.awaitScreen(regexp.MustCompile(`New password:`))
			m.press(consolePassword + "\r")
			m.awaitScreen(regexp.MustCompile(`Retype new password:`))
			m.press(consolePassword + "\r")
		}
	}
}

// correctAddress replaces wrongAddress in the menu, and keeps the gateway that it offers.
func (m *machine) correctAddress() {
	m.runOnScreen("sudo cryptoserve-menu")

	m.page("Host menu", "n\r")
	m.page("Network interface", "\r")
	m.awaitScreen(regexp.MustCompile(`(?s)Current address: ` + wrongAddress + `.*Current gateway: ` + gateway))
	m.page("Address method", "\r")
	m.page("Static address", ctrlU+m.address+"/24\r")
	m.page("Default gateway", "\r")
	m.page("Confirm network", "\r")
	m.awaitSaved()
}
