//go:build e2e

package installtest

import (
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"
)

// maintain collects support bundles from a running and a stopped node, changes its PIN and starts it again.
func (s *site) maintain(m *host) {
	m.requireBundle("ready https://", true)
	m.run("systemctl stop cryptoserve")
	m.requireBundle("stopping; draining requests", false)
	m.changePIN(dataDir+"/token.pin", "")
	s.secrets.addPINs(m)
	m.run("systemctl start cryptoserve")
	s.awaitHealthy()
	s.decrypt(m, s.messages)
}

// asRoot returns the command of the operations page that contains text. The hosts have no sudo.
func (m *host) asRoot(text string) string { return m.line(operations, text, "sudo ", "") }

// requireBundle requires a support bundle to have the host's parts, including a message from the journal.
func (m *host) requireBundle(message string, running bool) {
	m.t.Helper()
	m.await("journalctl --unit cryptoserve | grep -q '" + message + "'")
	notes := m.run("cd /root; " + m.asRoot("support bundle"))
	var bundle struct {
		Parts struct {
			Log                 []string
			Config, Host, State any
		}
	}
	text := m.run("cat /root/bundle.json; rm /root/bundle.json") // the output is searched for secrets
	if err := json.Unmarshal([]byte(text), &bundle); err != nil {
		m.t.Fatal(err)
	}
	p := bundle.Parts
	logged := slices.ContainsFunc(p.Log, func(line string) bool { return strings.Contains(line, message) })
	if !logged || p.Config == nil || p.Host == nil || (p.State != nil) != running {
		m.t.Errorf("%s (running: %t): the bundle lacks a part or the message %q:\n%s%s", m.name, running, message, notes, text)
	}
}

// changePIN gives the stopped node a new PIN. The PIN file must keep its owner and mode, and no copy may remain.
func (m *host) changePIN(file, flags string) {
	m.t.Helper()
	stat := "stat -c '%U %G %a' " + file
	before := m.run(stat)
	m.write("root", "/root/pin", rand.Text()+"\n")
	m.run(m.asRoot("hsm change-pin") + flags)
	m.run("cmp /root/pin " + file + "; shred --remove /root/pin")
	m.requireOutput(stat, before)
	m.run("! ls /run " + dataDir + " | grep -e ^cryptoserve-command- -e ^pin-change -e pin.new")
}
