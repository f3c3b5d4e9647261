//go:build e2e

package vmtest

import (
	"flag"
	"testing"
)

var (
	image         = flag.String("image", "", "absolute path of the qcow2 image, next to its other formats and its packages")
	outdatedImage = flag.String("outdated", "", "absolute path of the image from testdata/outdated.sh")
	previousImage = flag.String("previous", "", "absolute path of an earlier release's image with the same signing key")
	pictures      = flag.String("pictures", "", "absolute path of a directory for screenshots")
)

func TestAppliance(t *testing.T) {
	if *image == "" || *outdatedImage == "" {
		t.Fatal("-image or -outdated is not set; run 'make test-vm'")
	}

	t.Run("offline", testOfflineSite)
	t.Run("new", testNewMachines)
	if *previousImage != "" {
		t.Run("previous", testPreviousRelease)
	}
}

// testNewMachines is one scenario, because each boot takes minutes.
func testNewMachines(t *testing.T) {
	t.Parallel()
	ports := startNetwork(t, 2)

	first := newMachine(t, ports[0], biosAndVirtio)
	first.step("boot the OVA's disk without a seed")
	first.importOVA()
	first.boot()
	first.configureHost()

	first.step("create the administrator, and log in over SSH")
	first.createAdministrator()
	firstAccess := first.awaitSetup("")
	first.awaitConsole(timeBanner)
	first.checkMenuSettings()

	second := newMachine(t, ports[1], uefiAndSATA)
	second.step("boot the qcow2 image with the manual's seed")
	second.attachDisk(*image)
	second.attachSeed()
	second.boot()

	first.step("run the boot loader steps of a GRUB and a kernel upgrade")
	first.root(`dpkg-reconfigure --frontend noninteractive grub-cloud-amd64
		/etc/kernel/postinst.d/zz-update-grub
		sync`)

	first.step("set up with the default answers")
	record := first.setUp(firstAccess, firstAccess.defaults())
	first.checkHost()
	first.checkAgent()
	first.expect(`test "$(cd /etc/ssh; echo ssh_host_*_key)" = 'ssh_host_ecdsa_key ssh_host_ed25519_key'`)

	first.step("upgrade with apt")
	first.upgradeStaticFiles()

	first.step("encrypt, and cut the power")
	app := first.encrypt(record)
	first.cutPower()
	first.powerOn()

	second.step("set up with the default answers")
	secondAccess := second.awaitSetup("")
	other := second.setUp(secondAccess, secondAccess.defaults())
	second.checkHost()
	secondIdentity := second.identity(secondAccess, other)

	second.step("erase the node")
	second.root("systemctl stop cryptoserve; rm -r /var/lib/cryptoserve; systemctl start cryptoserve")
	secondAccess = second.awaitSetup(secondAccess.code)
	second.checkMenuLocked()

	first.step("decrypt unattended")
	first.awaitReady()
	first.checkDecrypts(app, first.address, first.name)
	first.awaitServing()
	first.checkHost()
	first.expect("grep /boot/vmlinuz- /proc/cmdline") // from the regenerated boot menu

	for name, value := range first.identity(firstAccess, record) {
		if value == "" || value == secondIdentity[name] {
			t.Errorf("want a different %s on each machine", name)
		}
	}

	first.step("log in for the menu")
	first.checkMenuLocked()
	first.logIn()
	first.visitErrorPages()
	first.checkMenuSettings()

	second.step("join the first node, and decrypt")
	second.root("date --set=@" + first.root("date +%s")) // the emulated clocks have drifted apart
	second.join(secondAccess, first, record.Invitation)
	second.checkDecrypts(app, second.address, second.name)
}
