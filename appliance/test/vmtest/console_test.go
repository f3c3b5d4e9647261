//go:build e2e

package vmtest

import (
	"fmt"
	"io"
	"regexp"
)

// bootMenu is the last line of GRUB's menu.
const bootMenu = "executed automatically"

var (
	setupCode   = regexp.MustCompile(`Setup code: \S+`)
	setupBanner = regexp.MustCompile(
		`Console URL: https://([\d.]+):8443/\s+Certificate fingerprint:\s+([0-9a-f ]+)\s+Setup code: (\S+)\s`)
	readyBanner = regexp.MustCompile(`This node is set up`)
	timeBanner  = regexp.MustCompile(`Time: [\d-]+ [\d:]+ UTC \(NOT synchronized\)`)
	loginPrompt = regexp.MustCompile(`\S+ login: `)
	hostMenu    = regexp.MustCompile(`Host menu`)

	bootFailure     = regexp.MustCompile(`Kernel panic.*|\(initramfs\)|emergency mode|Failed to start .*`)
	controlSequence = regexp.MustCompile(`\x1b(\[[0-?]*[ -/]*[@-~]|[()].)?|[\r\x0e\x0f]`)
)

func plainText(output string) string { return controlSequence.ReplaceAllString(output, "") }

func (m *machine) consoleTail() string {
	// Redact first, because the cut could separate a code from its label.
	text := setupCode.ReplaceAllString(plainText(m.qemu.Output.String()), "[setup code]")
	return text[max(0, len(text)-4000):]
}

// awaitConsole waits for new output on the serial console, and returns the submatches.
func (m *machine) awaitConsole(pattern *regexp.Regexp) (match []string) {
	m.t.Helper()
	m.await(func() error {
		text := m.qemu.Output.String()[m.consumed:]
		if match = pattern.FindStringSubmatch(text); match == nil {
			return fmt.Errorf("the serial console does not show %q", pattern)
		}

		m.consumed += pattern.FindStringIndex(text)[1]
		return nil
	})
	return match
}

// answerConsole waits for a prompt on the serial console, and types there.
func (m *machine) answerConsole(prompt, keys string) {
	m.t.Helper()
	m.awaitConsole(regexp.MustCompile(prompt))

	_, err := io.WriteString(m.serial, keys)
	m.check(err)
}

// checkNeverShown checks the serial console's output since the machine was powered on.
func (m *machine) checkNeverShown(pattern *regexp.Regexp) {
	m.t.Helper()
	if pattern.MatchString(m.qemu.Output.String()) {
		m.t.Errorf("%s: the serial console has shown %q, want it withheld", m.name, pattern)
	}
}
