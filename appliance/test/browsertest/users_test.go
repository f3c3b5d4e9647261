//go:build e2e

package browsertest

import "regexp"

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
