//go:build e2e

package installtest

import (
	"fmt"
	"strings"
	"testing"
)

// ending puts wrappers on the PATH of the package scripts that kill the calling script partway through.
const ending = `echo 'DPkg::Path "/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin";' >/etc/apt/apt.conf.d/ending
cat >/usr/local/sbin/ending <<'EOF'
#!/bin/sh
if [ -e /run/end ] && grep -qF "$(cat /run/end)" /proc/$PPID/cmdline; then
	rm /run/end
	kill -9 $PPID
fi
exec "/usr/bin/${0##*/}" "$@"
EOF
chmod +x /usr/local/sbin/ending`

// TestFaults injects failures into package installation and the service, and checks that repeating the command recovers.
func TestFaults(t *testing.T) {
	t.Parallel()
	m := newLab(t).start("f1", "10.78.1.1")
	m.run(noninteractive + manual(t, "From the repository"))
	m.run(begin + firstRun)
	m.run(client + "echo kept for good | cryptoserve encrypt --context user-pii >/root/sealed; cp /etc/cryptoserve/config.yaml /root/config.yaml")

	m.run(ending)
	ends := func(command, script, at string) {
		t.Helper()
		out, err := m.try(fmt.Sprintf("ln -s ending /usr/local/sbin/%s; echo cryptoserve.%s >/run/end\n%s", at, script, command))
		if err == nil || !strings.Contains(out, "killed by signal") {
			t.Errorf("%s was not ended by %s: %v\n%s", script, command, err, out)
		}
		m.run("rm /usr/local/sbin/" + at)
	}
	for _, end := range []struct{ act, script, at string }{
		{"remove", "prerm", "systemctl"},
		{"install", "postinst", "systemd-sysusers"},
		{"purge", "postrm", "systemctl"},
		{"install", "postinst", "systemd-tmpfiles"},
		{"remove", "postrm", "systemctl"},
		{"install", "postinst", "systemctl"},
	} {
		again := noninteractive + "apt-get " + end.act + " --yes cryptoserve"
		ends(again, end.script, end.at)
		m.run(again)
	}
	m.run("cp /root/config.yaml /etc/cryptoserve/config.yaml; systemctl start cryptoserve")
	opens := func() {
		t.Helper()
		m.requireOutput(client+"cryptoserve decrypt --context user-pii /root/sealed", "kept for good")
	}
	opens()

	// An older package over the new one, while the node runs.
	const process = "systemctl show --property MainPID cryptoserve"
	before := m.run(process)
	const older = noninteractive + "apt-get install --yes --allow-downgrades /tmp/older.deb"
	m.run(`dpkg-deb --raw-extract /srv/cryptoserve/cryptoserve_*_amd64.deb /tmp/older
sed -i 's/^Version: .*/Version: ` + unnumberedVersion + `-1/' /tmp/older/DEBIAN/control
dpkg-deb --build -Znone /tmp/older /tmp/older.deb`)
	ends(older, "postinst", "systemd-tmpfiles")
	m.requireOutput(older, "still running the previous version")
	if after := m.run(process); after != before {
		t.Errorf("an installation restarted the node: %s, then %s", before, after)
	}
	opens()
	m.run("systemctl restart cryptoserve")
	opens()
	m.requireOutput("apt-get install --yes cryptoserve", "still running the previous version",
		"("+version(t)+"-1) over ("+unnumberedVersion+"-1)")

	for name, f := range map[string]struct{ breaks, says, mends string }{
		"a file of another user": {
			"chown root: /var/lib/cryptoserve/node.json", "/var/lib/cryptoserve/node.json: permission denied; run this command as the service account",
			"chown cryptoserve: /var/lib/cryptoserve/node.json",
		},
		"a disk that cannot be written to": {
			"mount --bind /var/lib/cryptoserve /var/lib/cryptoserve; mount -o remount,bind,ro /var/lib/cryptoserve", "ReadWritePaths=/var/lib/cryptoserve",
			"umount /var/lib/cryptoserve",
		},
		"a port that is taken": {
			`systemd-run --unit=thief perl -e 'use IO::Socket::INET; my $s = IO::Socket::INET->new(LocalAddr => "0.0.0.0:8443", Listen => 1, ReuseAddr => 1) or die; sleep'
until ss -ltn | grep -q :8443; do systemctl --quiet is-active thief; sleep 0.1; done`, "address already in use; stop the process",
			"systemctl stop thief",
		},
	} {
		m.run("systemctl stop cryptoserve\n" + f.breaks + "\nsystemctl start --no-block cryptoserve")
		m.run(fmt.Sprintf("timeout 30 sh -c 'until journalctl --unit cryptoserve --output cat --lines 5 | grep \"%s\"; do sleep 0.1; done'", f.says))
		m.run(f.mends + "; systemctl start cryptoserve")
		t.Log(name)
		opens()
	}
}
