//go:build e2e

package browsertest

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"cryptoserve/appliance/test/programs"
)

// newNode starts a node that was not set up yet. It returns its address, its setup code and the file with all that it prints.
func (s *site) newNode(number int) (url, code, log string) {
	s.t.Helper()
	dir := filepath.Join(s.dir, fmt.Sprint(number))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		s.t.Fatal(err)
	}
	config, log := filepath.Join(dir, "config.yaml"), filepath.Join(dir, "log")
	text := fmt.Sprintf("version: 1\ndata_dir: %s/data\nlisten: %s\ncluster: {listen: \"%s\"}\n", dir, s.address(2*number-2), s.address(2*number-1))
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	said, err := os.Create(log)
	if err != nil {
		s.t.Fatal(err)
	}
	defer said.Close()
	c := exec.Command(filepath.Join(s.bin, "cryptoserved"), "serve", "--config", config)
	c.Stdout, c.Stderr = said, said
	programs.StartUntilCleanup(s.t, c, syscall.SIGTERM)
	var access struct{ Server, Code string }
	until(s.t, "the setup code", func() bool {
		raw, err := os.ReadFile(filepath.Join(dir, "data", "setup.json"))
		return err == nil && json.Unmarshal(raw, &access) == nil && access.Code != ""
	})
	return access.Server, access.Code, log
}

// until looks again and again until something holds.
func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	if !poll(holds) {
		t.Fatalf("waited in vain for %s", what)
	}
}

// poll reports whether a condition holds within stepTimeout.
func poll(holds func() bool) bool {
	for begun := time.Now(); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Since(begun) > stepTimeout {
			return false
		}
	}
	return true
}

// found returns what a pattern finds on the page.
func (b *browser) found(pattern string) string {
	b.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(b.pageText())
	if match == nil {
		b.t.Fatalf("%s is not on the page:\n%s", pattern, b.pageText())
	}
	return match[1]
}

// signIn signs a user in and requires a text on the next page.
func (b *browser) signIn(name, password, sees string) {
	b.t.Helper()
	until(b.t, "the node to serve", func() bool { // a node that has just joined shows the form before it has a lease
		b.fillIn("username", name)
		b.fillIn("password", password)
		b.click("Sign in")
		text := b.pageText()
		return !strings.Contains(text, "This error is temporary") && !strings.Contains(text, "The node's state is")
	})
	b.requireText(sees)
}

const chosenPassword = "a password of their own"

// replacePassword follows the current page's link to the form that changes the password.
func (b *browser) replacePassword(current, next string) {
	b.t.Helper()
	b.click("Change password")
	b.fillIn("current", current)
	b.fillIn("new", next)
	b.fillIn("again", next)
	b.navigate("submit the new password", chromedp.Click(`//main//form//button[normalize-space()="Change password"]`))
	b.requireText("Your password was changed")
}

// TestFirstRun makes a node and has another one join it, both in a browser, and signs in on each.
func TestFirstRun(t *testing.T) {
	s := emptySite(t)
	axe, err := os.ReadFile(*axeFile)
	if err != nil {
		t.Fatal(err)
	}
	chromium := startChromium(t)
	url, code, firstLog := s.newNode(1)
	alice := newBrowser(t, chromium, url)
	alice.open("/")
	capturePage(alice, string(axe), "setup-code", "/console/setup/code")
	alice.fillIn("code", code)
	alice.click("Continue")
	capturePage(alice, string(axe), "setup-questions", "/console/setup")
	capturePage(alice, string(axe), "setup-join", "/console/setup/join")
	alice.open("/console/setup")
	alice.fillIn("owners", "alice, alice")
	alice.click("Validate settings")
	alice.requireText("Owners: ")
	alice.requireText(`"alice"`)
	alice.saveScreenshot("setup-refused-desk-light.png")
	alice.fillIn("owners", "alice, bob")
	alice.click("Validate settings")
	capturePage(alice, string(axe), "setup-make", "/console/setup/make")
	alice.click("Provision node")
	capturePage(alice, string(axe), "setup-papers", "/console/setup/papers")
	alicesPassword, bobsPassword := alice.found(`alice\s+([a-z0-9-]{23})`), alice.found(`bob\s+([a-z0-9-]{23})`)
	invitation := alice.found(`(csj1_\S+)`)
	capturePage(alice, string(axe), "setup-share", "/console/setup/papers/1")
	share := alice.found(`(\d{7} \d{7} \d{7} \d{7})`)
	for i := 2; i <= 5; i++ {
		alice.open("/console/setup/papers")
		alice.click(fmt.Sprintf("Share %d of 5", i))
	}
	alice.click("All shares")
	alice.check("kept", "yes")
	alice.click("Continue")
	capturePage(alice, string(axe), "setup-record", "/console/setup/record")
	alice.click("Start the node")
	alice.signIn("alice", alicesPassword, "Failure tolerance")

	url, secondCode, secondLog := s.newNode(2)
	joins, bob := newBrowser(t, chromium, url), newBrowser(t, chromium, alice.url)
	joins.open("/console/keys")
	joins.fillIn("code", secondCode)
	joins.click("Continue")
	joins.click("Join an existing cluster")
	joins.fillIn("invitation", invitation)
	joins.fillIn("config.cluster.name", "node-2")
	joins.click("Request to join")
	until(t, "the digits", func() bool { return strings.Contains(joins.pageText(), "Fingerprint") })
	capturePage(joins, string(axe), "setup-joining", "/console/setup/joining?still=yes")
	fingerprint := joins.found(`Fingerprint\s+([0-9a-f ]+)`)
	joins.click("Refresh")
	bob.open("/console/nodes")
	bob.signIn("bob", bobsPassword, "Join requests")
	approve := func(owner *browser) {
		owner.open("/console/nodes")
		owner.click("Review")
		owner.fillIn("fingerprint", fingerprint)
		owner.click("Approve")
	}

	approve(alice)
	alice.requireText("a password that someone else has seen")
	alice.replacePassword(alicesPassword, chosenPassword)
	approve(alice)
	alice.requireText("your approval is recorded")

	bob.open("/console/account")
	bob.requireText("Someone else has seen your password")
	bob.replacePassword(bobsPassword, chosenPassword)
	approve(bob)
	bob.requireText("join request was approved")
	until(t, "the sign-in", func() bool { return strings.Contains(joins.pageText(), "Password") }) // by itself
	joins.signIn("alice", chosenPassword, "Failure tolerance")

	for _, log := range []string{firstLog, secondLog} {
		said, err := os.ReadFile(log)
		if err != nil {
			t.Fatal(err)
		}
		for _, secret := range []string{code, secondCode, alicesPassword, bobsPassword, invitation, share} {
			if strings.Contains(string(said), secret) {
				t.Errorf("%s has a secret", log)
			}
		}
	}
}
