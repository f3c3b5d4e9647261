//go:build e2e

package installtest

import "strings"

// movePINs moves the PINs of the host's node to /etc/credstore, as the manual describes for production.
const movePINs = `mkdir -p -m 700 /etc/credstore
for pin in pin so-pin; do
	install -m 600 /var/lib/cryptoserve/token.$pin /etc/credstore/cryptoserve.token.$pin; rm /var/lib/cryptoserve/token.$pin
done
printf '\nhsm: {pin_file: "", so_pin_file: ""}\n' >>/etc/cryptoserve/config.yaml
`

// requireFailure requires a script to fail with text in its output.
func (m *host) requireFailure(script, text string) {
	m.t.Helper()
	if out, err := m.try(script); err == nil || !strings.Contains(out, text) {
		m.t.Fatalf("%s: %s\nwant a failure with %q, got %v:\n%s", m.name, script, text, err, out)
	}
}

// commandsAsRoot checks that root's cryptoserved commands run like the service of the host's running node.
func (m *host) commandsAsRoot() {
	m.t.Helper()
	const (
		check  = "cryptoserved config check "
		config = " --config " + configFile
		dropIn = "mkdir -p /run/systemd/system/cryptoserve.service.d; cd /run/systemd/system/cryptoserve.service.d\n"
	)
	m.run("test \"$(" + check + configFile + ")\" = '" + configFile + ": ok'; ls /run/cryptoserve/*.sock")
	m.requireOutput("cryptoserved doctor"+config+" || true", "is running version")

	// The check sees what the service sees, also for a draft that only root can read.
	const draft = "cd /root; umask 077; { cat " + configFile + "; echo; echo 'hsm: {so_pin_file: PIN}'; } >draft.yaml\n"
	m.run("install -m 600 " + dataDir + "/token.so-pin /etc/cryptoserve/secret")
	m.requireFailure(strings.Replace(draft, "PIN", "/etc/cryptoserve/secret", 1)+check+"draft.yaml", "permission denied")
	m.requireOutput("CRYPTOSERVE_DIRECT=1 "+check+"/root/draft.yaml", ": ok")
	m.run(dropIn + `printf '[Service]\nLoadCredential=secret:/etc/cryptoserve/secret\n' >test.conf; systemctl daemon-reload`)
	m.run(strings.Replace(draft, "PIN", "/run/credentials/cryptoserve.service/secret", 1) +
		`test "$(` + check + `draft.yaml)" = "/root/draft.yaml: ok"`)

	// A unit that cannot start must not prevent its diagnosis.
	m.run(dropIn + `printf '[Service]\nReadWritePaths=/missing\n' >test.conf; systemctl daemon-reload`)
	m.requireOutput(check+configFile, "warning: running as root", ": ok")
	m.requireFailure("cryptoserved cluster rebuild"+config, "cannot run with the settings of cryptoserve.service")
	m.run(dropIn + "rm test.conf /etc/cryptoserve/secret; systemctl daemon-reload")

	m.run("systemctl stop cryptoserve\n" + movePINs)
	const forceNew = "cd /root; cryptoserved cluster force-new" + config + " --credential "
	m.requireFailure("echo wrong >/root/wrong; "+forceNew+"wrong", "does not belong to this cluster")
	// A single node always has a quorum, which the command checks after the PIN and the credential.
	m.requireFailure("mv "+dataDir+"/force-new.credential /root; chown root: /root/force-new.credential\n"+
		forceNew+"force-new.credential", "still has a quorum")
	m.run(`cryptoserved serve` + config + ` >/root/serve.log 2>&1 & serving=$!
until grep ^ready /root/serve.log; do kill -0 $serving || { cat /root/serve.log; exit 1; }; sleep 0.1; done
pgrep -u cryptoserve cryptoserved; kill $serving; wait $serving
if pgrep cryptoserved || ls -d /run/cryptoserve-command-*; then exit 1; fi`)

	// After a failback, the data directory is missing.
	m.run("mv " + dataDir + " /root/previous")
	m.write("root", "/root/join.yaml", "version: 1\ncluster: {listen: 127.0.0.1:8444}\nhsm: {softhsm_dir: "+dataDir+"/token}\n")
	m.requireFailure("cryptoserved join --config /root/join.yaml csj1_invalid", "invitation code is mistyped")
	m.run("test $(stat -c %U " + dataDir + ") = cryptoserve; rm -r " + dataDir + "; mv /root/previous " + dataDir)

	const credential = "/etc/credstore/cryptoserve.token.pin"
	m.requireFailure("umask 077; echo unused-pin >/root/pin; "+m.asRoot("hsm change-pin"), "--pin-file "+credential)
	m.changePIN(credential, " --pin-file "+credential)
	m.run("systemctl start cryptoserve")
	m.requireOutput(client+"cryptoserve decrypt --context user-pii /root/sealed", "kept for good")
}
