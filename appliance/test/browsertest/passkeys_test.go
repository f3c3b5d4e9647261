package browsertest

import (
	"context"
	"os"
	"testing"

	"github.com/chromedp/cdproto/webauthn"
	"github.com/chromedp/chromedp"
)

// getsDevice gives the browser a device that keeps passkeys and knows its owner's finger.
func (b *browser) getsDevice() {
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

// addsPasskey answers the form for a new passkey.
func (b *browser) addsPasskey(name string) {
	b.t.Helper()
	b.answers("name", name)
	b.answers("password", password)
	b.presses("Add it")
}

// TestPasskeys: one signs in alone, and is what a password lacks once the owners say so.
func TestPasskeys(t *testing.T) {
	s := newSite(t)
	axe, err := os.ReadFile(*axeFile)
	if err != nil {
		t.Fatal(err)
	}
	chromium := startChromium(t)
	olga := newPerson(t, chromium, s.named())
	olga.getsDevice()
	becomeUser(s, olga, "olga", "owner")
	photograph(olga, string(axe), "passkey-add", "/console/passkey/add")
	olga.open("/console/account")
	olga.sees("None yet")
	olga.presses("Add a passkey")
	olga.addsPasskey("phone")
	olga.sees("phone")
	olga.sees("never")
	photograph(olga, string(axe), "passkey-account", "/console/account")
	olga.presses("Add a passkey")
	olga.answers("name", "phone again")
	olga.do("press Add it", chromedp.Click(`//button[normalize-space()="Add it"]`), chromedp.WaitVisible(chromedp.CSS("output:not(:empty)")))
	olga.sees("This device has a passkey of yours already.")

	olga.presses("Sign out")
	photograph(olga, string(axe), "passkey-sign-in", "/console/sign-in")
	olga.presses("Sign in with a passkey")
	olga.sees("How things are")

	// From now on owners need one. The session that invites is one of them, and has none.
	code := invite(s, "owner")
	olga.open("/console/settings")
	olga.presses("Change")
	olga.ticks("passkey-roles", "owner")
	olga.presses("Save")
	olga.sees("Saved. Every node goes by it.")
	olga.presses("Sign out")
	olga.open("/console/sign-in")
	olga.signsIn("olga", password, "Show your passkey too")
	photograph(olga, string(axe), "passkey-confirm", "/console/users")
	olga.sees("Show your passkey too")
	olga.presses("Use your passkey")
	olga.sees("People")

	// Somebody without one gets no further than to their first.
	oscar := newPerson(t, chromium, s.named())
	oscar.getsDevice()
	oscar.accepts(code, "oscar")
	oscar.sees("Your role needs a passkey")
	oscar.addsPasskey("key on the ring")
	oscar.sees("How things are")

	// At another address browsers would not give the passkey.
	abroad := newPerson(t, chromium, s.url(2))
	abroad.open("/console/sign-in")
	abroad.signsIn("olga", password, "Passkeys work at "+s.named()+" only.")
}
