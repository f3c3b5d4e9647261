//go:build e2e

package vmtest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

// TestAppliance is one scenario, because each boot takes minutes.
func TestAppliance(t *testing.T) {
	if *image == "" {
		t.Fatal("-image is not set; run 'make test-vm'")
	}
	link := t.TempDir()
	first := boot(t, 1, link, "-machine", "pc", "-device", "virtio-blk-pci,drive=root,bootindex=0")
	second := boot(t, 2, link, "-machine", "q35", "-bios", "/usr/share/ovmf/OVMF.fd", "-device", "ide-hd,drive=root,bootindex=0")

	t.Log("boot with BIOS and virtio, and with UEFI and SATA")
	firstAccess := first.awaitSetup("")
	secondAccess := second.awaitSetup("")

	t.Log("set up both machines")
	record := first.setUp(firstAccess)
	other := second.setUp(secondAccess)
	ours := first.identity(firstAccess, record)
	for name, theirs := range second.identity(secondAccess, other) {
		if theirs == "" || ours[name] == theirs {
			t.Errorf("want a different %s on each machine", name)
		}
	}
	first.checkHost()

	t.Log("encrypt")
	first.root(fmt.Sprintf(`echo '%s' >ca.pem
		echo '%s' | cryptoserve login --user alice --server https://%s:8443 --ca ca.pem --password-stdin
		cryptoserve app create shop --grant user-pii --out-dir .
		echo hello | cryptoserve encrypt --context user-pii --token-file app_shop_*.json >ciphertext`,
		record.CA, record.Owners[0].Password, first.address))

	t.Log("run the boot loader steps of a GRUB and a kernel upgrade, and reboot")
	first.root(`dpkg-reconfigure --frontend noninteractive grub-cloud-amd64
		/etc/kernel/postinst.d/zz-update-grub
		systemd-run --on-active=5 --timer-property=AccuracySec=1 systemctl reboot`)
	first.awaitConsole(bootMessage)
	first.awaitServing()
	if line := first.root("cat /proc/cmdline"); !strings.Contains(line, "/boot/vmlinuz-") {
		t.Errorf("the kernel command line is %q, want that of the regenerated boot menu", line)
	}

	t.Log("decrypt")
	if got := first.root("cryptoserve decrypt --context user-pii --token-file app_shop_*.json ciphertext"); got != "hello" {
		t.Error("decryption after the reboot did not return the plaintext")
	}

	t.Log("erase the second node, and join it to the first with its new setup code")
	second.root("systemctl stop cryptoserve; rm -r /var/lib/cryptoserve; systemctl start cryptoserve")
	secondAccess = second.awaitSetup(secondAccess.code)
	second.root("date --set=@" + first.root("date +%s")) // the emulated clocks have drifted apart
	second.join(secondAccess, first, record.Invitation)
}

func (m *machine) setUp(access setupAccess) *wire.FirstRunRecord {
	record, err := access.client.FirstRun(m.t.Context(), wire.FirstRun{
		Version: 1, Owners: []string{"alice"}, Custodians: "none, I accept the loss",
		Host: &wire.SetupHost{Name: m.address, HSM: "softhsm"},
	})
	m.check(err)
	m.check(access.client.ConfirmFirstRun(m.t.Context(), record.Node))
	m.awaitServing()
	return &record
}

func (m *machine) join(access setupAccess, member *machine, invitation string) {
	request := wire.JoinCluster{Version: 1, Code: invitation, Host: &wire.SetupHost{Name: m.address, HSM: "softhsm"}}
	m.await(func() error {
		progress, err := access.client.JoinCluster(m.t.Context(), request)
		m.check(err)
		if progress.Join == "" {
			return errors.New("the join has no ID")
		}
		member.root("cryptoserve cluster approve " + progress.Join + " " + progress.Fingerprint)
		return nil
	})
	m.awaitServing()
}

// awaitServing waits until the node is ready, and both consoles have replaced the setup code.
func (m *machine) awaitServing() {
	m.t.Helper()
	m.awaitConsole(readyBanner)
	m.awaitRoot(`grep -q 'This node is set up' /dev/vcs1
		printf 'GET /health/ready HTTP/1.0\r\n\r\n' | openssl s_client -quiet 127.0.0.1:8443 | grep '200 OK'`)
	if setupCode.MatchString(m.root("cat /dev/vcs1") + m.qemu.Output.String()[m.consumed:]) {
		m.t.Error("a console shows a setup code after setup, want none")
	}
}

// identity returns the values that no two machines may share.
func (m *machine) identity(access setupAccess, record *wire.FirstRunRecord) map[string]string {
	values := map[string]string{
		"setup code": access.code, "TLS key": access.tlsKey, "master key": record.MasterKCV,
		"machine ID": m.root("cat /etc/machine-id"),
	}
	for line := range strings.Lines(m.root("cat /etc/ssh/ssh_host_*.pub")) {
		fields := strings.Fields(line)
		values[fields[0]+" host key"] = fields[1]
	}
	return values
}

// checkHost checks the operating system. The trace shows which command failed.
func (m *machine) checkHost() {
	_, err := m.tryRoot(`set -x
		systemctl is-system-running --wait || { systemctl --failed; false; }
		test "$(hostname)" = node-1
		test "$(df --block-size=1G --output=size / | tail -n 1)" -gt 10
		test "$(stat -c %a /run/cryptoserve.issue)" = 600
		test "$(ss -Hltn | awk '$4 !~ /^127\./ { sub(/.*:/, "", $4); print $4 }' | sort -u | xargs)" = '22 8443 8444'
		systemctl is-active systemd-timesyncd
		command -v mount.nfs4
		modinfo --filename nfsv4 vmw_pvscsi vmxnet3 hv_storvsc hv_netvsc xen-blkfront xhci-pci`)
	if err != nil {
		m.t.Error(err)
	}
}
