//go:build e2e

package vmtest

import (
	"encoding/json"
	"slices"
	"strings"

	"cryptoserve/api/wire"
)

// identity returns the values that no two machines may share.
func (m *machine) identity(access *setupAccess, record *wire.FirstRunRecord) map[string]string {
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

// checkHost checks the operating system of a node that is set up.
func (m *machine) checkHost() {
	m.t.Helper()
	m.expect(`systemctl is-system-running --wait || { systemctl --failed; false; }
		test "$(hostname)" = ` + m.name + `
		test -z "$(sudo true 2>&1)"
		test "$(df --block-size=1G --output=size / | tail -n 1)" -gt 10
		test "$(stat -c %a /run/cryptoserve.issue)" = 600
		test "$(ss -Hltn | awk '$4 !~ /^127\./ { sub(/.*:/, "", $4); print $4 }' | sort -u | xargs)" = '22 8443 8444'
		test "$(sshd -T | grep -cxE '(password|kbdinteractive)authentication no')" = 2
		test -z "$(dpkg --verify cryptoserve-vm)"
		systemctl is-active systemd-timesyncd
		timedatectl show-timesync | grep -x RootDistanceMaxUSec=30s
		grep -E '^search( .+)? example.com( |$)' /etc/resolv.conf
		resolvectl domain | grep -E '^Link .*~local'
		runuser -u debian -- ping -c 1 127.0.0.1
		type mount.nfs4 mount.cifs nft curl hv_kvp_daemon hv_vss_daemon
		type unzip bzip2 xz rpm rpm2cpio cpio ps lsusb pkcs11-tool
		ldconfig --print-cache | grep libusb-1.0.so.0
		modinfo --filename nfsv4 cifs mptspi vmw_pvscsi vmxnet3 hv_storvsc hv_netvsc xen-blkfront xhci-pci`)
}

// checkAgent checks that QEMU's guest agent offers only shutdown, freeze and status.
func (m *machine) checkAgent() {
	var info struct {
		Commands []struct {
			Name    string
			Enabled bool
		} `json:"supported_commands"`
	}
	m.check(json.Unmarshal(m.agent("guest-info"), &info))

	var enabled []string
	for _, command := range info.Commands {
		if command.Enabled {
			enabled = append(enabled, strings.TrimPrefix(command.Name, "guest-"))
		}
	}
	slices.Sort(enabled)

	want := strings.Fields(`fsfreeze-freeze fsfreeze-freeze-list fsfreeze-status fsfreeze-thaw
		get-fsinfo get-host-name get-osinfo get-time info network-get-interfaces ping shutdown sync sync-delimited`)
	if !slices.Equal(enabled, want) {
		m.t.Errorf("the guest agent allows %v, want %v", enabled, want)
	}
}
