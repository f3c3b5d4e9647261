//go:build e2e

package vmtest

import (
	"fmt"
	"regexp"
)

const consolePassword = "Correct horse 42"

// page waits for a menu page on the screen, takes a screenshot and types the answer. The title is a pattern.
func (m *machine) page(title, keys string) (shown string) {
	m.t.Helper()

	shown = m.awaitScreen(regexp.MustCompile(`\| (` + title + `) \|`))[1]
	m.screenshot(shown)
	m.press(keys)
	return shown
}

// awaitSaved waits for the result of a change, and returns to the menu.
func (m *machine) awaitSaved() {
	m.t.Helper()
	if m.page("Saved|Not saved", "") != "Saved" {
		m.check(fmt.Errorf("want the change saved, got:\n%s", m.screen()))
	}

	m.press("\r")
}

// configureHost sets the hostname on the serial console, and everything else on the screen.
func (m *machine) configureHost() {
	m.answerConsole("Host menu", "h\r")
	m.answerConsole("Set hostname", ctrlU+m.name+"\r")
	m.answerConsole("Saved", "\r")

	m.page("Host menu", "h\r")
	m.page("Set hostname", ctrlU+"canceled"+escape)

	m.page("Host menu", "n\r")
	m.page("Network interface", "\r")
	m.page("Address method", "s\r")
	m.page("Static address", "192.0.2.300/24\r")
	m.page("Invalid input", "\r")
	m.page("Static address", ctrlU+m.address+"/24\r")
	m.page("Default gateway", ctrlU+gateway+"\r")
	m.page("Confirm network", "\r")
	m.page("Applying|Saved|Not saved", "")
	m.awaitSaved()

	m.page("Host menu", "d\r")
	m.page("DNS servers", "192.0.2.53\r")
	m.awaitSaved()

	m.page("Host menu", "t\r")
	m.page("Time servers", "127.0.0.1\r")
	m.awaitSaved()
}

func (m *machine) createAdministrator() {
	m.page("Host menu", "a\r")
	m.page("Console password", consolePassword+"\r")
	m.page("Repeat password", consolePassword+"\r")
	m.page("SSH public key", m.host("cat", "key.pub")+"\r")

	m.checkNeverShown(setupCode)
	m.page("Confirm administrator", "\r")
}

// checkMenuSettings checks that the answers of configureHost are in effect.
func (m *machine) checkMenuSettings() {
	m.t.Helper()
	m.expect(fmt.Sprintf(`test "$(hostname)" = %s
		test "$(ip -4 -brief address show scope global | awk '{ print $3 $4 }')" = %s/24
		ip route show default | grep 'via %s .*proto static'
		resolvectl dns | grep -x 'Global: 192.0.2.53'
		timedatectl show-timesync | grep -x SystemNTPServers=127.0.0.1`, m.name, m.address, gateway))
}

// checkMenuLocked checks that both consoles ask for a login.
func (m *machine) checkMenuLocked() {
	m.t.Helper()
	m.awaitConsole(loginPrompt)
	m.awaitRoot(`grep -q ' login: ' /dev/vcs1`)
	m.checkNeverShown(hostMenu)
}

// logIn tries a wrong password on the serial console, and the right one on the screen.
func (m *machine) logIn() {
	m.answerConsole("", "debian\r")
	m.answerConsole("Password:", "not the password\r")
	m.awaitConsole(regexp.MustCompile("Login incorrect"))

	m.logInOnScreen()
}

func (m *machine) logInOnScreen() {
	m.awaitScreen(loginPrompt)
	m.screenshot("Login")
	m.press("debian\r")
	m.awaitScreen(regexp.MustCompile("Password:"))
	m.press(consolePassword + "\r")
}

// runOnScreen types a command at the shell's prompt.
func (m *machine) runOnScreen(command string) {
	m.awaitScreen(regexp.MustCompile(`debian@\S+\$\s+$`))
	m.press(command + "\r")
}

// visitErrorPages provokes the pages that configureHost does not reach. It needs a login.
func (m *machine) visitErrorPages() {
	m.runOnScreen("sudo cryptoserve-menu")
	m.root("systemctl mask --runtime systemd-timesyncd; passwd --lock debian")

	m.page("Host menu", "t\r")
	m.page("Time servers", ctrlU+"127.0.0.2\r")
	m.page("Not saved", "\r")

	m.page("Host menu", "n\r")
	m.page("Password needed", "\r")
	m.page("Host menu", "e\r")

	m.root(`passwd --unlock debian
		systemctl unmask --runtime systemd-timesyncd
		systemctl restart systemd-timesyncd`)

	m.runOnScreen("sudo unshare --net cryptoserve-menu")
	m.page("Host menu", "n\r")
	m.page("No interface", "\r")
	m.page("Host menu", "e\r")
}
