//go:build e2e

package browsertest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"

	"cryptoserve/api/server/signin/ldap/ldaptest"
	"cryptoserve/api/server/signin/signintest"
	"cryptoserve/appliance/test/programs"
)

// TestLogins signs in through single sign-on and LDAP, and decides the CLI's device logins.
func TestLogins(t *testing.T) {
	s := emptySite(t)
	directory := ldaptest.Start(t)
	provider := signintest.NewProvider(t)
	provider.AllowRedirect(s.named() + "/auth/callback/sso")
	provider.AddUser(signintest.User{
		Subject: "sam", Password: password, Name: "Sam", Email: "sam@example.org", EmailVerified: true,
		Claims: map[string]any{"groups": []string{"engineers"}},
	})
	s.startWithProviders(directory, provider)
	chromium := startChromium(t)

	sam := newBrowser(t, chromium, s.named())
	sam.open("/console/account")
	sam.click("Sign in with sso")
	sam.do("log in at the provider",
		chromedp.SetValue(chromedp.CSS("[name=username]"), "sam"),
		chromedp.SetValue(chromedp.CSS("[name=password]"), password))
	sam.click("Log in")
	sam.awaitText("Sessions")
	sam.requireTitle("Account")
	sam.requireText("developer")

	// The printed address leads through the sign-in page.
	approved := s.startLogin()
	alice := newBrowser(t, chromium, "")
	alice.open(approved.address)
	alice.signIn("alice", "not her password", "Check the username")
	alice.signIn("alice", ldaptest.Password, "Code shown by the client")

	alice.enterCode("BBBB-BBBB")
	alice.requireText("matches no pending login")
	alice.enterCode(approved.code)
	alice.decideLogin("approve", "was approved")

	denied := s.startLogin()
	alice.open(denied.address)
	alice.enterCode(denied.code)
	alice.decideLogin("deny", "was denied")

	approved.requireExit(t, true, "logged in as alice")
	denied.requireExit(t, false, "denied")
}

const openIDProvider = `  - name: sso
    preset: oidc
    tenant: default
    issuer: %q
    ca_file: %q
    client_id: %q
    client_secret_file: %q
    groups_claim: groups
    role_mapping: {engineers: [developer]}
  base_url: %q
names: [%s, localhost, 127.0.0.1]
`

// startWithProviders starts one development node that uses both identity providers.
func (s *site) startWithProviders(directory *ldaptest.Server, provider *signintest.Provider) {
	files := s.t.TempDir()
	write := func(name, content string) string {
		path := filepath.Join(files, name)
		s.must(os.WriteFile(path, []byte(content), 0o600))
		return path
	}

	config := directory.ProviderYAML() + "    timeout: 10s\n" + fmt.Sprintf(openIDProvider, provider.URL,
		write("ca.pem", string(provider.CAPEM)), provider.ClientID, write("secret", provider.ClientSecret),
		s.named(), siteName)

	s.must(os.MkdirAll(s.dir, 0o700))
	c := exec.Command(filepath.Join(s.bin, "cryptoserved"), "dev", "--dir", filepath.Join(s.dir, "1"),
		"--listen", s.address(0), "--config", write("config.yaml", config))
	c.Stdout = programs.ToLines()
	_, err := programs.StartUntilCleanup(s.t, c, syscall.SIGTERM).AwaitLine(stepTimeout, "ready ")
	s.must(err)
}

// deviceLogin is a running 'cryptoserve login'.
type deviceLogin struct {
	process       *programs.Process
	output        *programs.Buffer
	address, code string // as printed
}

var loginPrompt = regexp.MustCompile(`open (\S+) and enter the code (\S+)\n`)

func (s *site) startLogin() *deviceLogin {
	l := &deviceLogin{output: new(programs.Buffer)}
	c := exec.Command(filepath.Join(s.bin, "cryptoserve"), "login",
		"--server", s.url(1), "--ca", filepath.Join(s.dir, "1", "ca.pem"))
	c.Env = append(os.Environ(), "CRYPTOSERVE_HOME="+filepath.Join(s.t.TempDir(), "home"))
	c.Stdout = l.output
	c.Stderr = l.output

	var err error
	l.process, err = programs.Start(c)
	s.must(err)
	s.t.Cleanup(func() { _ = l.process.Stop(syscall.SIGKILL) }) // it has normally exited

	s.must(l.process.Await(stepTimeout, func() bool { return loginPrompt.MatchString(l.output.String()) }))
	prompt := loginPrompt.FindStringSubmatch(l.output.String())
	l.address = prompt[1]
	l.code = prompt[2]
	return l
}

func (l *deviceLogin) requireExit(t *testing.T, success bool, says string) {
	t.Helper()
	until(t, "the CLI to exit", l.process.Exited)

	if err := l.process.Wait(); (err == nil) != success || !strings.Contains(l.output.String(), says) {
		t.Errorf("the CLI exited with %v, want success = %t and %q:\n%s", err, success, says, l.output)
	}
}

func (b *browser) enterCode(code string) {
	b.t.Helper()
	until(b.t, "the delay between two code lookups", func() bool {
		b.fillIn("code", code)
		b.click("Continue")
		return !b.shows("Too many attempts")
	})
}

func (b *browser) decideLogin(decision, notice string) {
	b.t.Helper()
	b.requireTitle("Review device login")
	b.forbidText("Done.")

	b.check("decision", decision)
	b.click("Submit decision")
	b.requireText(notice)
}
