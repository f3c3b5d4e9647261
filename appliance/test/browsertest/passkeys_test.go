//go:build e2e

package browsertest

import (
	"context"
	"os"
	"testing"

	"github.com/chromedp/cdproto/webauthn"
	"github.com/chromedp/chromedp"
)

// addAuthenticator adds a virtual authenticator with user verification.
func (b *browser) addAuthenticator() {
	b.t.Helper()
	b.do("get a device", chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		if _, err := chromedp.Call(ctx, webauthn.Enable, webauthn.EnableParams{}); err != nil {
			return err
		}
		_, err := chromedp.Call(ctx, webauthn.AddVirtualAuthenticator, webauthn.AddVirtualAuthenticatorParams{Options: &webauthn.VirtualAuthenticatorOptions{
			Protocol: webauthn.AuthenticatorProtocolCtap2, Transport: webauthn.AuthenticatorTransportInternal, HasResidentKey: true, HasUserVerification: true,
			IsUserVerified: true, AutomaticPresenceSimulation: true,
		}})
		return err
	}))
}

// addPasskey completes the form for a new passkey.
func (b *browser) addPasskey(name string) {
	b.t.Helper()
	b.fillIn("name", name)
	b.fillIn("password", password)
	b.click("Add passkey")
}

// TestPasskeys: one signs in alone, and is what a password lacks once the owners say so.
func TestPasskeys(t *testing.T) {
	s := newSite(t)
	axe, err := os.ReadFile(*axeFile)
	if err != nil {
		t.Fatal(err)
	}
	chromium := startChromium(t)
	olga := newBrowser(t, chromium, s.named())
	olga.addAuthenticator()
	becomeUser(s, olga, "olga", "owner")
	capturePage(olga, string(axe), "passkey-add", "/console/passkey/add")
	olga.open("/console/account")
	olga.requireText("No passkeys")
	olga.click("Add a passkey")
	olga.addPasskey("phone")
	olga.requireText("phone")
	olga.requireText("never")
	capturePage(olga, string(axe), "passkey-account", "/console/account")
	olga.click("Add a passkey")
	olga.fillIn("name", "phone again")
	olga.do("press Add passkey", chromedp.Click(`//button[normalize-space()="Add passkey"]`), chromedp.WaitVisible(chromedp.CSS("output:not(:empty)")))
	olga.requireText("already has a passkey")

	olga.open("/console/account")
	olga.click("Remove")
	olga.submit("Remove")
	olga.requireText("The passkey “phone” was removed.")
	olga.requireText("No passkeys")
	olga.click("Add a passkey")
	olga.addPasskey("phone")

	olga.click("Sign out")
	capturePage(olga, string(axe), "passkey-sign-in", "/console/sign-in")
	olga.click("Sign in with a passkey")
	olga.requireTitle("Dashboard")

	// From now on owners need one. The session that invites is one of them, and has none.
	code := invite(s, "owner")
	olga.open("/console/settings")
	olga.click("Edit")
	olga.check("passkey-roles", "owner")
	olga.click("Save")
	olga.requireText("settings were saved")
	olga.click("Sign out")
	olga.open("/console/sign-in")
	olga.signIn("olga", password, "Verify with your passkey")
	capturePage(olga, string(axe), "passkey-confirm", "/console/users")
	olga.requireText("Verify with your passkey")
	olga.click("Use your passkey")
	olga.requireText("Pending invitations")

	// Somebody without one gets no further than to their first.
	oscar := newBrowser(t, chromium, s.named())
	oscar.addAuthenticator()
	oscar.acceptInvitation(code, "oscar")
	oscar.requireText("Add one to continue")
	oscar.addPasskey("key on the ring")
	oscar.requireTitle("Dashboard")

	// At another address browsers would not give the passkey.
	abroad := newBrowser(t, chromium, s.url(2))
	abroad.open("/console/sign-in")
	abroad.signIn("olga", password, "valid only at "+s.named())

	olga.open("/console/users")
	olga.choose("oscar")
	olga.click("Remove passkeys")
	olga.submit("Remove passkeys")
	olga.requireText("Removed 1 passkey of oscar.")
}
