//go:build e2e

package browsertest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

const password = "correct horse battery" // #nosec G101 -- of a test

// invite returns the code of an invitation.
func invite(s *site, roles string) string {
	s.t.Helper()
	code := regexp.MustCompile(`"code": *"([^"]+)"`).FindStringSubmatch(s.runCLI(s.owner(), "", "invitation", "create", "--role", roles, "--output", "json"))
	if code == nil {
		s.t.Fatal("the invitation has no code")
	}
	return code[1]
}

// acceptInvitation accepts an invitation in a browser.
func (b *browser) acceptInvitation(code, name string) {
	b.t.Helper()
	b.open("/console/invitation")
	b.fillIn("code", code)
	b.fillIn("name", name)
	b.fillIn("password", password)
	b.fillIn("again", password)
	b.click("Create account")
}

// becomeUser makes a user of a person, who begins with the first page.
func becomeUser(s *site, b *browser, name, roles string) {
	s.t.Helper()
	b.acceptInvitation(invite(s, roles), name)
	b.requireTitle("Dashboard")
}

// TestOperatorsDay goes through what an operator does in a browser, with a colleague who has to agree.
func TestOperatorsDay(t *testing.T) {
	s := newSite(t)
	chromium := startChromium(t)
	olga, adam := newBrowser(t, chromium, s.named()), newBrowser(t, chromium, s.url(3))
	becomeUser(s, adam, "adam", "admin,operator")
	becomeUser(s, olga, "olga", "owner,operator,auditor")
	olga.addAuthenticator()
	olga.open("/console/account")
	olga.click("Add a passkey")
	olga.addPasskey("phone")
	olga.click("Sign out")
	olga.click("Sign in with a passkey")
	olga.requireTitle("Dashboard")

	// Adam invites a fourth node, and she lets it in: it takes two people.
	adam.open("/console/nodes")
	adam.click("Invite node")
	adam.click("Invite node")
	code := regexp.MustCompile(`cryptoserve join (\S+)`).FindStringSubmatch(adam.pageText())
	if code == nil {
		t.Fatalf("there is no code: %s", adam.pageText())
	}
	fourth := exec.Command(filepath.Join(s.bin, "cryptoserved"), "dev", "--dir", filepath.Join(s.dir, "4"), "--listen", s.address(6),
		"--cluster", s.address(7), "--name", "node-4", "--join", code[1])
	fingerprint := s.run(fourth, "fingerprint ")
	olga.open("/console/nodes")
	olga.click("Review")
	olga.requireText("node-4")
	olga.fillIn("fingerprint", fingerprint)
	olga.click("Approve")
	olga.requireText("join request was approved")
	for begun := time.Now(); !strings.Contains(olga.pageText(), "node-4\thealthy"); {
		if time.Since(begun) > stepTimeout {
			t.Fatal("node-4 does not come")
		}
		time.Sleep(200 * time.Millisecond)
		olga.open("/console/nodes")
	}

	olga.open("/console/tokens")
	olga.requireText("softhsm2")

	// She makes a context by questions, and an application for it.
	olga.open("/console/contexts")
	olga.click("Create context")
	olga.fillIn("name", "cards")
	olga.fillIn("sensitivity", "high")
	olga.check("kinds", "pci")
	olga.click("Create context")
	olga.requireText("Algorithm recommendation")
	olga.open("/console/applications")
	olga.click("Create application")
	olga.fillIn("name", "till")
	olga.fillIn("contexts", "cards")
	olga.click("Create application")
	token := regexp.MustCompile(`Access token[^\n]*\n+(?:Copy\n+)?(\S+)`).FindStringSubmatch(olga.pageText())
	if token == nil {
		t.Fatalf("there is no token: %s", olga.pageText())
	}
	till := filepath.Join(t.TempDir(), "till.token")
	if err := os.WriteFile(till, []byte(token[1]), 0o600); err != nil {
		t.Fatal(err)
	}
	sealed := s.runCLI(till, "4111-1111", "encrypt", "--context", "cards")

	// From now on somebody else must agree before a key is destroyed. She rotates, and asks for the end of the old version.
	olga.open("/console/settings")
	olga.click("Edit")
	olga.fillIn("approvers-key.destroy", "1")
	olga.fillIn("approvers-settings.change", "1")
	olga.click("Save")
	olga.requireText("settings were saved")
	olga.open("/console/contexts/cards")
	olga.click("Rotate")
	olga.click("Rotate")
	olga.requireText("key was rotated")
	s.runCLI(till, sealed, "decrypt", "--context", "cards")
	olga.navigate("open the old version", chromedp.Click(`//tr[td[normalize-space()="1"]]//a[starts-with(@href,"/console/versions/")]`))
	olga.click("Destroy")
	version := regexp.MustCompile(`key_cards_[0-9a-f]+`).FindString(olga.pageText())
	olga.fillIn("reason", "all of it was moved")
	olga.fillIn("confirm", version)
	olga.click("Destroy")
	olga.requireText("Approval required")

	// Adam finds the request on his first page, and agrees.
	adam.open("/console/")
	adam.click("Review")
	adam.requireText("all of it was moved")
	adam.click("Submit decision")
	adam.fillIn("decision", "approve")
	adam.click("Submit decision")
	adam.requireText("approved")

	// She finds the records of it: what she asked for, and who agreed.
	olga.open("/console/audit?action=key.destroy")
	olga.navigate("open the record", chromedp.Click(`//tbody//a`))
	olga.requireText(version)
	olga.requireText("olga")
	olga.open("/console/audit?action=approval.decide")
	olga.requireText("adam")
}
