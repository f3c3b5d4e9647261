//go:build e2e

package installtest

import (
	"strings"
	"testing"
)

// rpm starts a command that changes packages. Debian 12 requires a flag for that, which Debian 13 rejects.
const rpm = "rpm $(grep -q bookworm /etc/os-release && echo --force-debian) --nodeps "

// TestRPM installs the rpm with Debian's rpm, which knows nothing of other packages: its dependencies are not tested, its files and scripts are.
func TestRPM(t *testing.T) {
	t.Parallel()
	m := newLab(t).start("r1", "10.78.3.1")
	m.run(noninteractive + "apt-get install --yes rpm dnf gpg-agent; cp /srv/cryptoserve/cryptoserve-[0-9]*.rpm /root/new.rpm")
	// dnf verifies the index and reads the dependencies, but cannot install them on Debian.
	query := strings.Replace(manual(t, "With dnf"), "dnf install", "dnf --assumeyes --releasever 9 repoquery --requires", 1)
	m.requireOutput(query, "glibc >= "+m.minimum("glibc"), "systemd >= "+m.minimum("systemd"))
	m.requireOutput("rpmkeys --import /srv/cryptoserve/cryptoserve-signing-key.asc; rpmkeys --checksig /root/new.rpm",
		"signatures OK")
	m.run(`dpkg-deb --fsys-tarfile /srv/cryptoserve/cryptoserve_*.deb | tar -t | sed -n 's|^\./||; /[^/]$/p' | grep -v lintian >/root/deb
rpm --query --package --list /root/new.rpm | sed 's|^/||' >/root/rpm
if grep -vxFf /root/rpm /root/deb; then echo are only in the deb; exit 1; fi`)
	// Each version must sort before the next: 1.2.0, this build, and the development builds and release of a later number.
	m.run(`set -- ` + unnumberedVersion + ` "$(rpm --query --package --queryformat '%{VERSION}' /root/new.rpm)" \
	99.0.0~dev.20270102030405.gfa1b2c3 99.0.0~dev.20270102030406.g0123456 99.0.0
while [ $# -gt 1 ]; do
	[ "$(rpm --eval "%{lua:print(rpm.vercmp('$1', '$2'))}")" = -1 ] || { echo "rpm does not sort $1 before $2"; exit 1; }
	shift
done`)
	m.run(rpm + "--install /root/new.rpm")
	m.run("systemctl start cryptoserve; systemctl status cryptoserve | grep unprovisioned")
	m.requireOutput(rpm+"--upgrade --force /root/new.rpm", "cryptoserve upgrade")
	m.run("systemctl is-active cryptoserve")
	m.run(rpm + "--erase cryptoserve; test -d /var/lib/cryptoserve")
	if out, err := m.try("pgrep cryptoserved"); err == nil {
		t.Errorf("the node runs without its package: %s", out)
	}

	const cli = " /srv/cryptoserve/cryptoserve-client-*.rpm"
	m.requireOutput("rpmkeys --checksig"+cli+"; "+rpm+"--install"+cli, "signatures OK")
	m.run("cryptoserve --version; " + rpm + "--erase cryptoserve-client")
	// If the server obsoleted the client, dnf would upgrade workstations to servers.
	m.run(`test -z "$(rpm --query --package --obsoletes /root/new.rpm)"`)

	const plugin = " /srv/cryptoserve/cryptoserve-kms-*.rpm"
	m.requireOutput("rpmkeys --checksig"+plugin+"; "+rpm+"--install"+plugin, "signatures OK", "nothing was started")
	m.run("id cryptoserve-kms; cryptoserve-kms --version; systemctl cat cryptoserve-kms; " + rpm + "--erase cryptoserve-kms")

	const module = " /srv/cryptoserve/cryptoserve-pkcs11-*.rpm"
	m.requireOutput("rpmkeys --checksig"+module+"; "+rpm+"--install"+module, "signatures OK")
	m.run("test -x /usr/lib64/pkcs11/libcryptoserve-pkcs11.so; test -x /usr/libexec/cryptoserve/cryptoserve-pkcs11\n" +
		rpm + "--erase cryptoserve-pkcs11")
}
