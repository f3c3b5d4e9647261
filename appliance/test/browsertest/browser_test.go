//go:build e2e

package browsertest

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// browser is one person with a browser of their own: nobody else's cookies are in it.
type browser struct {
	t   *testing.T
	ctx context.Context //nolint:containedctx // chromedp keeps the tab in it
	url string
}

// cspWatcher notes what the content policy refuses, before anything of a page runs.
const cspWatcher = `document.addEventListener("securitypolicyviolation", (v) => {
  (window.refused ??= []).push(v.violatedDirective + " " + v.blockedURI + " " + v.sourceFile + ":" + v.lineNumber);
});`

// startChromium starts a browser that ignores certificate errors.
func startChromium(t *testing.T) context.Context {
	t.Helper()
	return startChromiumWith(t, chromedp.IgnoreCertErrors)
}

// startChromiumWith starts a browser with additional options, and stops it when the test ends.
func startChromiumWith(t *testing.T, extra ...chromedp.ExecAllocatorOption) context.Context {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("host-resolver-rules", "MAP "+siteName+" 127.0.0.1"), chromedp.UserDataDir(t.TempDir()))
	options = append(options, extra...)
	if os.Geteuid() == 0 { // Chromium does not start as root otherwise
		options = append(options, chromedp.NoSandbox)
	}
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatal(err)
	}
	return ctx
}

// newBrowser opens a window without anything in it.
func newBrowser(t *testing.T, chromium context.Context, url string) *browser {
	t.Helper()
	ctx, cancel := chromedp.NewContext(chromium, chromedp.WithNewBrowserContext())
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx); err != nil { // the window lives as long as the context that opens it
		t.Fatal(err)
	}
	b := &browser{t: t, ctx: ctx, url: url}
	b.do("watch the content policy", chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		_, err := chromedp.Call(ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: cspWatcher})
		return err
	}))
	b.setScreen(desk, "light")
	return b
}

// do carries steps out, and says what was tried when one fails.
func (b *browser) do(what string, steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, stepTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.t.Fatalf("%s: %v\nThe page says: %s", what, err, b.pageText())
	}
}

// pageText returns the text of the page.
func (b *browser) pageText() string {
	ctx, cancel := context.WithTimeout(b.ctx, stepTimeout)
	defer cancel()
	text, err := chromedp.Run(ctx, chromedp.Evaluate[string]("document.body?.innerText ?? ''"))
	if err != nil {
		return err.Error()
	}
	return text
}

// requireText fails the test unless the page has a text.
func (b *browser) requireText(text string) {
	b.t.Helper()
	if said := b.pageText(); !strings.Contains(said, text) {
		b.t.Fatalf("%q is not on the page:\n%s", text, said)
	}
}

// requireTitle fails the test unless the page has the given heading.
func (b *browser) requireTitle(title string) {
	b.t.Helper()
	if got, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](`document.querySelector("h1").innerText`)); err != nil || got != title {
		b.t.Fatalf("the heading is %q (%v), want %q:\n%s", got, err, title, b.pageText())
	}
}

// navigate does something that leads to another page, and waits until that is there.
func (b *browser) navigate(what string, step chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	b.do(what, func(ctx context.Context, t *chromedp.Target) (chromedp.Void, error) {
		_, err := chromedp.WaitEvent(page.LoadEventFired, nil, step)(ctx, t)
		return chromedp.Void{}, err
	})
	b.requireNoCSPViolation()
}

func (b *browser) open(path string) {
	b.t.Helper()
	b.do("open "+path, chromedp.Navigate(b.url+path))
	b.requireNoCSPViolation()
}

// openMenuOf is a JavaScript function that opens the menu or fold around an element, and returns the element.
const openMenuOf = `((e) => (e.closest("details:not([open])")?.querySelector("summary").click(), e))`

// click clicks the link or button with a text, after opening its menu.
func (b *browser) click(text string) {
	b.t.Helper()
	b.do("open the menu of "+text, chromedp.Evaluate[chromedp.Void](fmt.Sprintf(
		`[...document.querySelectorAll("details a")].filter((e) => e.textContent.trim() === %q).forEach(%s)`, text, openMenuOf)))
	b.navigate("press "+text, chromedp.Click(fmt.Sprintf(`//*[self::a or self::button][normalize-space()=%q]`, text)))
}

// openTab clicks a sidebar entry and then one of its tabs.
func (b *browser) openTab(entry, tab string) {
	b.t.Helper()
	b.navigate("open "+entry, chromedp.Click(fmt.Sprintf(`//nav[@class="sidebar"]//a[.=%q]`, entry)))
	b.navigate("open "+tab, chromedp.Click(fmt.Sprintf(`//nav[@class="tabs"]/a[.=%q]`, tab)))
}

// fillIn fills a field in. What a field of a form has is replaced.
func (b *browser) fillIn(name, value string) {
	b.t.Helper()
	field := chromedp.CSS(fmt.Sprintf("main form [name=%q]", name))
	b.do("answer "+name, chromedp.SetValue(field, value))
}

// check clicks the box, or the answer, with a value.
func (b *browser) check(name, value string) {
	b.t.Helper()
	b.do("tick "+name, chromedp.Click(chromedp.CSS(fmt.Sprintf("main form [name=%q][value=%q]", name, value))))
}

// requireNoCSPViolation fails the test if the content policy refused something.
func (b *browser) requireNoCSPViolation() {
	b.t.Helper()
	refused, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]string]("window.refused ?? []"))
	if err != nil {
		b.t.Fatal(err)
	}
	for _, r := range refused {
		b.t.Errorf("the content policy refused something: %s", r)
	}
}

// screen is what somebody looks at.
type screen struct {
	name          string
	width, height int64
}

var (
	desk  = screen{"desk", 1440, 900}
	phone = screen{"phone", 390, 844}
	// smallPhone is only checked for overflow.
	smallPhone = screen{"small phone", 360, 740}
)

// setScreen sets the viewport and the color scheme.
func (b *browser) setScreen(at screen, colours string) {
	b.t.Helper()
	b.do("look at a "+at.name, chromedp.EmulateViewport(at.width, at.height), chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		_, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: colours}},
		})
		return err
	}))
}

// setTimeZone sets the IANA time zone of the browser. An empty name restores that of the host.
func (b *browser) setTimeZone(name string) {
	b.t.Helper()
	b.do("set the time zone "+name, chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		_, err := chromedp.Call(ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: name})
		return err
	}))
}
