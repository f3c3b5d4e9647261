package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestVMUpgradeKeepsTheMachine runs the scripts of the package cryptoserve-vm in a directory that stands for the root.
func TestVMUpgradeKeepsTheMachine(t *testing.T) {
	const prepare = `defaults=usr/share/cryptoserve-vm
		mkdir -p etc $defaults/etc
		echo original >etc/setting
		sha256sum etc/setting >$defaults/1.4.0.sha256
		upgrade() { echo "$1" >$defaults/etc/setting; "$SCRIPTS/update-etc.sh" .; }
		`

	runVMScripts(t, prepare, map[string]string{
		"unedited setting":      `upgrade second; upgrade third; grep -x third etc/setting`,
		"edited in 1.4.0":       `echo mine >etc/setting; upgrade second; grep -x mine etc/setting`,
		"edited after adoption": `upgrade second; echo mine >etc/setting; upgrade third; grep -x mine etc/setting`,
		"deleted setting":       `rm etc/setting; upgrade second; test ! -e etc/setting`,
		"linked setting":        `mv etc/setting mine; ln -s ../mine etc/setting; upgrade second; test -L etc/setting`,
		"new setting":           `echo new >$defaults/etc/added; upgrade second; grep -x new etc/added`,
		"host keys":             `echo mine >ssh_host_rsa_key; "$SCRIPTS/host-keys.sh" .; test "$(cat ssh_host_*)" = mine`,
	})
}

// TestVMAptHooks runs the scripts that cryptoserve-vm adds to apt, in a directory that stands for the root.
func TestVMAptHooks(t *testing.T) {
	const prepare = `debian=srv/cryptoserve/cryptoserve-vm-debian
		index=var/lib/apt/lists/_var_lib_cryptoserve-vm_debian_._InRelease
		mkdir -p $debian var/lib/{cryptoserve-vm,apt/lists} proc/1 run
		touch $index
		ln -s "boot/vmlinuz-$(uname -r)" vmlinuz

		echo package | tee $debian/a.deb >$debian/b.deb
		printf 'Filename: ./%s.deb\nSize: 8\n\n' a b >$debian/Packages
		gzip --keep $debian/Packages
		sha256sum $debian/Packages* | sed 's/^/ /; $a-----END PGP SIGNATURE-----' >$debian/InRelease

		links() { "$SCRIPTS/link-repository.sh" .; test "$(readlink var/lib/cryptoserve-vm/debian)" = "$1"; }
		process() { echo "$1" >proc/1/comm; echo "0-1 r-xp 0 0:0 1   $2" >proc/1/maps; }
		notices() { "$SCRIPTS/reboot-notice.sh" . >output; test "$(grep -c 'reboot is needed' output)" = "$1"; }
		`

	runVMScripts(t, prepare, map[string]string{
		"second repository":  `links /$debian; test ! -e $index`,
		"removed repository": `links /$debian; rm -r $debian; links /srv/cryptoserve`,
		"empty repository":   `rm $debian/InRelease; links /srv/cryptoserve`,
		"missing index":      `rm $debian/Packages; links /srv/cryptoserve`,
		"truncated index":    `truncate --size=-1 $debian/Packages.gz; links /srv/cryptoserve`,
		"truncated release":  `truncate --size=-9 $debian/InRelease; links /srv/cryptoserve`,
		"missing package":    `rm $debian/b.deb; links /srv/cryptoserve`,
		"truncated package":  `truncate --size=-1 $debian/a.deb; links /srv/cryptoserve`,
		"nothing replaced":   `process sshd /usr/lib/libc.so.6; notices 0`,
		"new kernel":         `ln -sf boot/vmlinuz-99 vmlinuz; notices 1`,
		"replaced library":   `process cryptoserved '/usr/lib/libc.so.6 (deleted)'; notices 1`,
		"replaced node":      `process cryptoserved '/usr/bin/cryptoserved (deleted)'; notices 0`,
		"replaced apt":       `process apt-get '/usr/bin/apt-get (deleted)'; notices 0`,
		"deleted data":       `process sshd '/memfd:data (deleted)'; notices 0`,
		"package's request":  `touch run/reboot-required; notices 1`,
	})
}

// TestVMNetworkDefaults runs the boot scripts that only new images enable.
func TestVMNetworkDefaults(t *testing.T) {
	const prepare = `config=etc/netplan/50-cloud-init.yaml
		network=run/systemd/network/10-netplan-lan.network
		drop_ins=etc/systemd/network/10-netplan-lan.network.d
		search=run/systemd/resolved.conf.d/cryptoserve-search.conf
		mkdir -p etc/netplan run/systemd/network etc/systemd/network/10-netplan-default.network.d
		touch $network

		netplan() { touch generated; }
		systemctl() { :; }
		export -f netplan systemctl

		seed() { printf '  %s\n' "$@" >$config; "$SCRIPTS/seed-network.sh" .; }
		name() { echo "$1" >etc/hostname; "$SCRIPTS/search-domain.sh" .; }
		`

	runVMScripts(t, prepare, map[string]string{
		"seed with DHCP":          `seed 'dhcp4: true'; grep -x '  dhcp-identifier: mac' $config; test -e generated`,
		"seed with an identifier": `seed 'dhcp4: true' 'dhcp-identifier: duid'; test "$(grep -c mac $config)" = 0`,
		"static seed":             `seed 'dhcp4: false'; test ! -e generated; test -d $drop_ins`,
		"seed that routes DNS":    `echo 'Domains=~lab' >$network; seed 'dhcp4: false'; test ! -e $drop_ins`,
		"qualified hostname":      `name node-1.corp.local; grep -x Domains=corp.local $search`,
		"short hostname":          `name node-1.corp.local; name node-1; test ! -e $search`,
	})
}

// runVMScripts runs each case after prepare, in its own directory. $SCRIPTS holds the scripts of cryptoserve-vm.
func runVMScripts(t *testing.T, prepare string, cases map[string]string) {
	scripts, err := filepath.Abs("../../tools/package/vm/static/usr/lib/cryptoserve-vm")
	if err != nil {
		t.Fatal(err)
	}

	for name, script := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			cmd := exec.CommandContext(t.Context(), "bash", "-exc", prepare+script)
			cmd.Dir = t.TempDir()
			cmd.Env = append(os.Environ(), "SCRIPTS="+scripts)

			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("want every command to succeed: %v\n%s", err, out)
			}
		})
	}
}
