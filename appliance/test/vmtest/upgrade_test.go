//go:build e2e

package vmtest

import (
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

// upgrade runs a script, which must neither open the menu nor change networking, names, mounts or host keys. It
// returns the script's output.
func (m *machine) upgrade(script string) string {
	m.t.Helper()

	// An update of Debian's openssh-server adds an RSA host key, which clients that know another key ignore.
	const settings = `sha256sum /etc/{hostname,hosts,fstab,nsswitch.conf} /etc/netplan/* /etc/ssh/ssh_host_{ecdsa,ed25519}_*
		ip -4 -brief address`

	// A full initramfs takes too long under emulation, and the running kernel needs no new one.
	const prologue = `printf 'MODULES=dep\nCOMPRESSLEVEL=1\n' >/etc/initramfs-tools/conf.d/test
		echo update_initramfs=no >>/etc/initramfs-tools/update-initramfs.conf
		export DEBIAN_FRONTEND=noninteractive
		apt-get() { command apt-get --yes "$@"; }
		`

	before := m.root(settings)

	m.commandLimit = upgradePatience
	output := m.root(prologue + script)
	m.commandLimit = patience

	if after := m.root(settings); after != before {
		m.t.Errorf("after the upgrade, the settings are\n%s\nwant\n%s", after, before)
	}

	m.awaitRoot("systemctl is-active cryptoserve-banner")
	m.expect("test ! -e /var/lib/cryptoserve-vm/first-boot")
	return output
}

// upgradeStaticFiles installs a later cryptoserve-vm that changes two settings, one of which the administrator has edited.
func (m *machine) upgradeStaticFiles() {
	m.upgrade(`cd /tmp
		dpkg-deb --raw-extract /srv/cryptoserve/cryptoserve-vm_*.deb next
		sed -i '/^Version:/s/$/+next/' next/DEBIAN/control
		echo '# next' | tee -a next/usr/share/cryptoserve-vm/etc/{ssh/sshd_config.d,systemd/system.conf.d}/cryptoserve.conf
		rm next/DEBIAN/md5sums
		dpkg-deb -Znone --build next

		echo '# edited' >>/etc/systemd/system.conf.d/cryptoserve.conf
		apt-get install --yes ./next.deb`)

	m.expect(`test "$(tail -n 1 /etc/ssh/sshd_config.d/cryptoserve.conf)" = '# next'
		test "$(tail -n 1 /etc/systemd/system.conf.d/cryptoserve.conf)" = '# edited'`)
}

// testPreviousRelease upgrades a machine from an earlier image as the manual describes for an offline site.
func testPreviousRelease(t *testing.T) {
	t.Parallel()

	m := newMachine(t, startNetwork(t, 1)[0], biosAndVirtio)
	m.attachDisk(*previousImage)
	m.attachSeed()
	repository := m.attachRepository()

	m.step("boot the previous release")
	m.powerOn()
	access := m.awaitSetup("")

	m.step("set up and encrypt")
	record := m.setUp(access, wire.FirstRun{Version: 1, Host: &wire.SetupHost{Name: m.address, HSM: "softhsm"}})
	app := m.encrypt(record)

	m.step("upgrade with apt")
	m.root("tar --extract --directory /srv/cryptoserve --file " + repository)
	commands := m.manual("Upgrade")[0]
	lacksSource := m.root("find /etc/apt/sources.list.d -name cryptoserve-vm.list") == ""

	output := m.upgrade(commands + "\napt-get install --no-install-recommends cryptoserve-vm")
	if lacksSource && !strings.Contains(output, "repeat 'apt-get update'") {
		t.Errorf("want a request to repeat the commands, got:\n%s", output)
	}

	m.upgrade(commands + `
		cryptoserve upgrade --interrupt --wait 10m --timeout 10m`)
	m.awaitConsole(timeBanner)

	m.step("reboot, and decrypt")
	m.reboot()
	m.answerConsole(bootMenu, "\r")
	m.awaitServing()
	m.checkDecrypts(app, m.address)
	m.checkMenuLocked()

	m.expect(`systemctl is-system-running --wait || { systemctl --failed; false; }
		test "$(cryptoserve status --json | jq --raw-output .version)" = '` + imageVersion() + `'
		test -z "$(` + outdatedPackages + `)"
		test ! -e /usr/local/sbin/cryptoserve-banner.sh`)
}
