//go:build e2e

package installtest

import (
	"strings"

	hostinfo "cryptoserve/appliance/internal/host"
)

// setupAPI defines a shell function that calls the setup API. The node must ignore its Host header.
const setupAPI = `code=$(sed -n 's/.*"code": *"\([^"]*\)".*/\1/p' /var/lib/cryptoserve/setup.json)
api() { curl --silent --insecure --header "Authorization: Bearer $code" --header 'Host: header.test' "$@"; }
`

// setUpWithoutNames is like begin and firstRun, but the node listens on all addresses during setup. It checks what the
// node learns about its host from inside the unit's sandbox.
func (m *host) setUpWithoutNames() {
	m.t.Helper()
	const dropIn = "/run/systemd/system/cryptoserve.service.d/checks.conf"
	m.run(`install -d -o cryptoserve /srv/disk /srv/denied /media/share/checks
echo 127.0.1.1 looped >>/etc/hosts
ip address add 192.0.2.10/32 dev lo
mkdir -p /run/systemd/system/cryptoserve.service.d
printf '[Service]\nReadWritePaths=/srv/disk /media/share/checks\n' >` + dropIn + `
systemctl daemon-reload`)
	m.run(strings.Replace(begin, "$(hostname)", "0.0.0.0", 1))
	m.run("until test -s " + dataDir + "/setup.json; do sleep 0.1; done")

	m.setupProposals()
	m.setupChecks()
	m.rejectTemporaryBackups()
	m.requireOutput(firstRun, "node time: ")

	m.run("rm " + dropIn + "; systemctl daemon-reload; systemctl restart cryptoserve")
	for _, name := range []string{m.address, "localhost", "127.0.0.1"} {
		m.run(client + "curl --silent --show-error --fail --cacert $CRYPTOSERVE_CA https://" + name + ":8443/health/live")
	}
	m.requireOutput("cryptoserved doctor --config "+configFile+" || true", "clock: ", "data disk: ", "audit disk: ")
	for _, resource := range []string{"data_disk", "audit_disk", "memory"} {
		m.await(`CRYPTOSERVE_HOME=/root/alice cryptoserve cluster status --output json | grep '"` + resource + `": {'`)
	}

	m.loseAddress()
	m.run("sed -i s/0.0.0.0/" + m.name + "/ " + configFile + "; systemctl restart cryptoserve")
}

// loseAddress takes away the address that is among the node's default names, and returns it.
func (m *host) loseAddress() {
	m.t.Helper()
	const state = "curl --silent --show-error --insecure https://127.0.0.1:8443/health/state"
	lost := " | grep 'no longer has the address " + m.address + "'"
	m.await("test -s " + dataDir + "/own-addresses.json")

	m.run("ip address delete " + m.address + "/24 dev eth0")
	m.run("cryptoserved config check " + configFile + " 2>&1" + lost)
	m.await(state + lost)

	m.run("ip address add " + m.address + "/24 dev eth0")
	m.await("state=$(" + state + "); ! echo $state" + lost)
}

// setupProposals checks the clock's status and the proposed addresses, in the API and in the browser.
func (m *host) setupProposals() {
	m.t.Helper()
	m.requireOutput(setupAPI+"api https://127.0.0.1:8443/api/v1/setup",
		`"address":"`+m.address+`"`, `"synchronized":"`+hostinfo.ReadClock().Synchronized+`"`)
	m.requireOutput(setupAPI+"api https://192.0.2.10:8443/api/v1/setup",
		`"address":"192.0.2.10"`, `"names":["192.0.2.10","localhost","`+m.name+`"]`)

	m.requireOutput(setupAPI+`curl --silent --insecure --location --cookie '' --connect-to ::192.0.2.10: --data "code=$code" \
	--header 'Accept: text/html' --header 'Sec-Fetch-Site: same-origin' https://nat.test:8443/console/setup/code`,
		"Node time", "192.0.2.10:8444", "nat.test, 192.0.2.10, localhost")
}

// setupChecks gives each of setup's host checks a fault to find.
func (m *host) setupChecks() {
	m.t.Helper()
	check := func(hostFields, config string) string {
		return setupAPI + `api https://127.0.0.1:8443/api/v1/setup/check --json '{"version": 1, "owners": ["alice"],
"custodians": "2 of 3", "host": {"name": "looped", ` + hostFields + `}, "config": {` + config + "}}'"
	}

	const soft = `"hsm": "softhsm"`
	const backup = soft + `, "backup_dir": `
	for _, c := range []struct{ host, config, want string }{
		{soft, "", "resolves to the loopback address"},
		{soft, `"kmip": {"listen": "192.0.2.99:5696"}`, "assigned to this host"},
		{soft, `"fips": {"mode": "enabled"}`, "enters FIPS mode"},
		{soft, `"audit": {"sinks": [{"name": "a", "kind": "relp", "address": "127.0.0.1:1"}]}`, "connection refused"},
		{soft, `"audit": {"dir": "/srv/denied"}`, "ReadWritePaths=/srv/denied"},
		{soft, `"hsm": {"softhsm_dir": "/var/tmp/token"}`, "systemd deletes"},
		{`"hsm": "/missing.so"`, "", "no such file"},
		{backup + `"/srv/denied"`, "", "ReadWritePaths=/srv/denied"},
		{backup + `"/srv/disk"`, "", "not a mounted share"},
		{backup + `"/tmp"`, "", "systemd deletes"},
	} {
		m.requireOutput(check(c.host, c.config), c.want)
	}

	out := m.requireOutput(check(backup+`"/media/share/checks"`, ""), `"notes"`)
	if strings.Contains(out, "backup") {
		m.t.Errorf("want no note about a mounted share, got %s", out)
	}
}

// rejectTemporaryBackups checks that the offline commands reject a backup target in the unit's private /tmp.
func (m *host) rejectTemporaryBackups() {
	m.t.Helper()
	const draft = "/root/temporary.yaml"
	m.run("{ cat " + configFile + "; echo 'backup: {targets: [{name: a, directory: /tmp}]}'; } >" + draft)

	m.requireFailure("cryptoserved config check "+draft, "systemd deletes")
	m.requireFailure("cryptoserved restore --config "+draft, "systemd deletes")
}
