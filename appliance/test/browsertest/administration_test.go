//go:build e2e

package browsertest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// administration is the state of a test of the procedures: a fleet under load, and two operators in browsers.
type administration struct {
	*fleet

	owner, bob *browser
	chromium   context.Context //nolint:containedctx // chromedp keeps the browser in it
	traffic    *traffic
	ca         *corporateCA
	axe        string
}

func newAdministration(t *testing.T, f *fleet) *administration {
	t.Helper()
	chromium, url := startChromium(t), f.hosts[0].url()
	a := &administration{
		fleet: f, owner: newBrowser(t, chromium, url), bob: newBrowser(t, chromium, url), ca: newCorporateCA(f.site),
		axe: string(f.read(*axeFile)), chromium: chromium,
	}
	a.traffic = f.startTraffic(a.ca.pem)
	becomeUser(f.site, a.bob, "bob", "owner,operator,auditor")
	a.enter(a.owner, f.hosts[0])
	return a
}

func underDualControl(t *testing.T) *administration {
	t.Helper()
	a := newAdministration(t, newFleet(t, ""))
	a.enableDualControl()
	return a
}

func (a *administration) enableDualControl() {
	a.t.Helper()
	a.cli("cluster", "dual-control", "enable", "owner", "bob")
	a.awaitHealthy(4) // another node may serve the page
	a.owner.open("/console/nodes")
	a.owner.found(`Can act alone\s+(nobody)`)
}

// task runs a subtest, after which encryption must work.
func (a *administration) task(name string, do func()) {
	use := func(t *testing.T) { a.t, a.owner.t, a.bob.t = t, t, t }
	defer use(a.root)
	a.root.Run(name, func(t *testing.T) {
		use(t)
		do()
		a.awaitEncryption()
	})
}

// enter opens the dashboard on a host, and signs in if necessary.
func (a *administration) enter(b *browser, h *host) {
	a.t.Helper()
	b.url = h.url()
	b.reopenUntil("/console/", "Failure tolerance", "Accept an invitation")
	switch {
	case strings.Contains(b.pageText(), "Failure tolerance"):
	case b == a.bob:
		b.signIn("bob", password, "Failure tolerance")
	default:
		b.signIn("owner", strings.TrimSpace(string(a.read(a.hosts[0].file("owner.password")))), "Failure tolerance")
	}
}

// inspect checks the page that a browser shows.
func (a *administration) inspect(b *browser, name string) {
	a.t.Helper()
	inspectPage(b, a.axe, "admin-"+name, name)
}

// waitFor is like until, but shows the page if it fails.
func (b *browser) waitFor(what string, holds func() bool) {
	b.t.Helper()
	if !poll(holds) {
		b.t.Fatalf("timed out waiting for %s:\n%s", what, b.pageText())
	}
}

func (b *browser) shows(texts ...string) bool {
	page := b.pageText()
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(page, text) })
}

// loaded reports whether the page has finished loading.
func (b *browser) loaded() bool {
	ctx, cancel := context.WithTimeout(b.ctx, stepTimeout)
	defer cancel()

	complete, err := chromedp.Run(ctx, chromedp.Evaluate[bool](`document.readyState === "complete"`))
	return err == nil && complete
}

// awaitText waits until the page shows a text and has loaded. Chromium discards its element IDs at the end of loading,
// which would fail a step that had already found its element.
func (b *browser) awaitText(text string) {
	b.t.Helper()
	b.waitFor(text, func() bool { return b.shows(text) && b.loaded() })
}

// reopenUntil opens a page until it shows one of the texts. The node may be down at first.
func (b *browser) reopenUntil(path string, texts ...string) {
	b.t.Helper()
	b.waitFor(texts[0], func() bool {
		return chromedp.Do(b.ctx, chromedp.Navigate(b.url+path)) == nil && b.shows(texts...)
	})
}

// path returns the path and query in the address bar.
func (b *browser) path() string { return b.each("html", "location.pathname + location.search")[0] }

// clickScript finds and clicks a link or button in one step, because a procedure's page replaces its elements. It
// searches only in the first element that matches scope and contains the text "within".
func clickScript(scope, within, text string) chromedp.Action[chromedp.Void] {
	return chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`%s([...[...document.querySelectorAll(%q)]
  .find((e) => e.textContent.includes(%q)).querySelectorAll("a, button")]
  .find((e) => e.textContent.trim() === %q)).click()`, openMenuOf, scope, within, text))
}

// press clicks a button that does not load another page.
func (b *browser) press(text string) {
	b.t.Helper()
	b.do("press "+text, clickScript("main", "", text))
}

// choose clicks links or buttons of the main area in turn.
func (b *browser) choose(texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		b.navigate("press "+text, clickScript("main", "", text))
	}
}

// chooseInRow clicks a link in the first table row that has buttons and the text in row.
func (b *browser) chooseInRow(row, text string) {
	b.t.Helper()
	b.navigate("press "+text+" for "+row, clickScript("tr:has(.button)", row, text))
}

// submit submits an operation, and types the confirmation if the form asks for one.
func (b *browser) submit(button string) {
	b.t.Helper()
	b.waitFor("stable effects", func() bool {
		if slices.Contains(b.visibleFields(), "confirm") {
			b.fillIn("confirm", b.found(`To confirm, type “(.*)”`))
		}
		b.choose(button)
		return !b.shows("The effects of this operation have changed")
	})
}

func (b *browser) openProcedure(title string) {
	b.t.Helper()
	b.open("/console/procedures")
	b.choose(title)
}
