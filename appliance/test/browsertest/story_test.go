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
	code := regexp.MustCompile(`"code": *"([^"]+)"`).FindStringSubmatch(s.types(s.owner(), "", "invitation", "create", "--role", roles, "--output", "json"))
	if code == nil {
		s.t.Fatal("the invitation has no code")
	}
	return code[1]
}

// accepts has a person accept an invitation in their browser.
func (b *browser) accepts(code, name string) {
	b.t.Helper()
	b.open("/console/invitation")
	b.answers("code", code)
	b.answers("name", name)
	b.answers("password", password)
	b.answers("again", password)
	b.presses("Become a user")
}

// becomeUser makes a user of a person, who begins with the first page.
func becomeUser(s *site, b *browser, name, roles string) {
	s.t.Helper()
	b.accepts(invite(s, roles), name)
	b.sees("How things are")
}

// TestOperatorsDay goes through what an operator does in a browser, with a colleague who has to agree.
func TestOperatorsDay(t *testing.T) {
	s := newSite(t)
	chromium := startChromium(t)
	olga, adam := newPerson(t, chromium, s.named()), newPerson(t, chromium, s.url(3))
	becomeUser(s, adam, "adam", "admin,operator")
	becomeUser(s, olga, "olga", "owner,operator,auditor")
	olga.getsDevice()
	olga.open("/console/account")
	olga.presses("Add a passkey")
	olga.addsPasskey("phone")
	olga.presses("Sign out")
	olga.presses("Sign in with a passkey")
	olga.sees("How things are")

	// Adam invites a fourth node, and she lets it in: it takes two people.
	adam.open("/console/nodes")
	adam.presses("Invite a node")
	adam.presses("Invite a node")
	code := regexp.MustCompile(`cryptoserve join (\S+)`).FindStringSubmatch(adam.says())
	if code == nil {
		t.Fatalf("there is no code: %s", adam.says())
	}
	fourth := exec.Command(filepath.Join(s.bin, "cryptoserved"), "dev", "--dir", filepath.Join(s.dir, "4"), "--listen", s.address(6),
		"--cluster", s.address(7), "--name", "node-4", "--join", code[1])
	fingerprint := s.run(fourth, "fingerprint ")
	olga.open("/console/nodes")
	olga.presses("Compare and approve")
	olga.sees("node-4")
	olga.answers("fingerprint", fingerprint)
	olga.presses("Let it join")
	olga.sees("The node may join")
	for begun := time.Now(); !strings.Contains(olga.says(), "node-4\thealthy"); {
		if time.Since(begun) > patience {
			t.Fatal("node-4 does not come")
		}
		time.Sleep(200 * time.Millisecond)
		olga.open("/console/nodes")
	}

	olga.open("/console/tokens")
	olga.sees("softhsm2")

	// She makes a context by questions, and an application for it.
	olga.open("/console/contexts")
	olga.presses("New context")
	olga.answers("name", "cards")
	olga.answers("sensitivity", "high")
	olga.ticks("kinds", "pci")
	olga.presses("Make it")
	olga.sees("Why this algorithm")
	olga.open("/console/applications")
	olga.presses("New application")
	olga.answers("name", "till")
	olga.answers("contexts", "cards")
	olga.presses("Make it")
	token := regexp.MustCompile(`Access token[^\n]*\n+(?:Copy\n+)?(\S+)`).FindStringSubmatch(olga.says())
	if token == nil {
		t.Fatalf("there is no token: %s", olga.says())
	}
	till := filepath.Join(t.TempDir(), "till.token")
	if err := os.WriteFile(till, []byte(token[1]), 0o600); err != nil {
		t.Fatal(err)
	}
	sealed := s.types(till, "4111-1111", "encrypt", "--context", "cards")

	// From now on somebody else must agree before a key is destroyed. She rotates, and asks for the end of the old version.
	olga.open("/console/settings")
	olga.presses("Change")
	olga.answers("approvers-key.destroy", "1")
	olga.answers("approvers-settings.change", "1")
	olga.presses("Save")
	olga.sees("Saved. Every node goes by it.")
	olga.open("/console/contexts/cards")
	olga.presses("Rotate")
	olga.presses("Rotate")
	olga.sees("A new key version protects")
	s.types(till, sealed, "decrypt", "--context", "cards")
	olga.loads("open the old version", chromedp.Click(`//tr[td[normalize-space()="1"]]//a[starts-with(@href,"/console/versions/")]`))
	olga.presses("Destroy")
	version := regexp.MustCompile(`key_cards_[0-9a-f]+`).FindString(olga.says())
	olga.answers("reason", "all of it was moved")
	olga.answers("confirm", version)
	olga.presses("Destroy")
	olga.sees("Others must agree first")

	// Adam finds the request on his first page, and agrees.
	adam.open("/console/")
	adam.presses("Look at it")
	adam.sees("all of it was moved")
	adam.presses("Decide")
	adam.answers("decision", "approve")
	adam.presses("Decide")
	adam.sees("approved")

	// She finds the records of it: what she asked for, and who agreed.
	olga.open("/console/audit?action=key.destroy")
	olga.loads("open the record", chromedp.Click(`//tbody//a`))
	olga.sees(version)
	olga.sees("olga")
	olga.open("/console/audit?action=approval.decide")
	olga.sees("adam")
}
