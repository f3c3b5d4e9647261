//go:build e2e

package installtest

// dropInForOldSystemd makes systemctl report the oldest supported version, and then the real one as after an upgrade.
// The host's node must have its PINs in /etc/credstore.
func (m *host) dropInForOldSystemd() {
	m.t.Helper()
	const (
		dropIns = "systemctl daemon-reload; systemctl show --property DropInPaths --value cryptoserve"
		decrypt = client + "cryptoserve decrypt --context user-pii /root/sealed"
	)
	m.requireOutput(`cat >/usr/local/bin/systemctl <<'EOF'
#!/bin/sh
[ "$1" != --version ] || exec echo 'systemd `+m.minimum("systemd")+` (test)'
exec /bin/systemctl "$@"
EOF
chmod +x /usr/local/bin/systemctl
`+dropIns, "00-systemd-249.conf")

	m.run("systemctl restart cryptoserve")
	m.requireOutput(decrypt, "kept for good")

	m.run("mv /etc/credstore /root/credstore; systemctl restart cryptoserve")
	m.requireOutput("systemctl show --property StatusText cryptoserve", "sealed")

	m.run("mv /root/credstore /etc/credstore; rm /usr/local/bin/systemctl")
	m.run(`test -z "$(` + dropIns + ` | grep systemd-249)"; systemctl restart cryptoserve`)
}
