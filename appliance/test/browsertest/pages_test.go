//go:build e2e

package browsertest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"

	"cryptoserve/tools/dev/testenv"
)

// violation is an accessibility violation.
type violation struct {
	ID    string   `json:"id"`
	Help  string   `json:"help"`
	Where []string `json:"where"`
}

// axeRules selects the WCAG 2.2 AA rules for each theme. The dark theme changes only colors, so it repeats only their rules.
var axeRules = map[string]string{
	"light": `["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"]`,
	"dark":  `["color-contrast", "link-in-text-block"]`,
}

// checkAccessibility runs axe with the given rules. It collects details only for violations, which is much faster.
const checkAccessibility = `axe.run({runOnly: %s, resultTypes: ["violations"]}).then((r) =>
  r.violations.map((v) => ({id: v.id, help: v.help, where: v.nodes.map((n) => n.html + " " + n.failureSummary)})))`

// wide returns what is wider than a screen, so that people would have to scroll to it.
const wide = `document.documentElement.scrollWidth > %[1]d ? [...document.querySelectorAll("body *")]
  .filter((e) => e.getBoundingClientRect().right > %[1]d).map((e) => e.outerHTML.slice(0, 120)) : []`

// ids are the parts of an address that differ between pages of a kind.
var ids = regexp.MustCompile(`/(node_|app_|user_|usr_|key_|approval_|apr_|join_|invitation_|backup_|bak_)[^/?]+`)

// kindOf is the same for pages that differ only in what they are about.
func kindOf(path string) string {
	path, _, _ = strings.Cut(path, "#")
	path, _, _ = strings.Cut(path, "?")
	path = ids.ReplaceAllString(path, "/ID")
	parts := strings.Split(path, "/")
	if len(parts) == 4 && slices.Contains([]string{"api", "contexts", "keys", "policies", "kmip-objects"}, parts[2]) && parts[3] != "" {
		parts[3] = "NAME"
	}
	if len(parts) > 3 && parts[2] == "manual" && parts[3] != "" {
		parts = append(parts[:3], "PAGE")
	}
	if len(parts) > 4 && parts[2] == "do" {
		parts = parts[:4]
	}
	return strings.Join(parts, "/")
}

// TestPages opens a page of each kind and wants no finding of axe, no refusal of the content policy, and nothing that is wider than a phone.
func TestPages(t *testing.T) {
	s := newSite(t)
	axe, err := os.ReadFile(*axeFile)
	if err != nil {
		t.Fatal(err)
	}
	fillSite(s)
	fillFeatures(s)
	b := newBrowser(t, startChromium(t), s.url(2))
	queue := []string{"/console/sign-in", "/console/invitation"}
	capturePage(b, string(axe), "sign-in", queue[0])
	capturePage(b, string(axe), "invitation", queue[1])
	b.open("/auth/callback/corp?error=access_denied")
	inspectPage(b, string(axe), "sign-in-failed", "a failed single sign-on")
	becomeUser(s, b, "olga", "owner,operator,auditor")
	checkNavigation(b)
	checkPicker(b)
	checkCiphertextSearch(s, b)
	checkManualCode(b, string(axe))
	// No tab leads to the key stores, because the site has none.
	queue, seen := []string{"/console/", "/console/key-stores", "/console/search?q=in", "/device", "/console/elements"}, map[string]bool{}
	for len(queue) > 0 {
		path := queue[0]
		queue = queue[1:]
		if kind := kindOf(path); seen[kind] {
			continue
		} else {
			seen[kind] = true
		}
		capturePage(b, string(axe), strings.Trim(strings.ReplaceAll(strings.TrimPrefix(kindOf(path), "/console"), "/", "-"), "-"), path)
		links, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]string](`[...document.querySelectorAll("a[href]")].map((a) => a.getAttribute("href"))`))
		if err != nil {
			t.Fatal(err)
		}
		for _, to := range links {
			file := strings.Contains(to, ".csv") || strings.HasPrefix(to, "/console/audit/proof") || to == "/console/audit/policy" // to save, and no page
			if strings.HasPrefix(to, "/console/") && !file && to != "/console/support-bundle" {
				queue = append(queue, to)
			}
		}
	}
	if len(seen) < 60 {
		t.Errorf("only %d kinds of pages were found", len(seen))
	}
	t.Logf("%d kinds of pages", len(seen))

	checkLongNames(s, b)
}

// checkLongNames checks that long names push no column of a list out of view.
func checkLongNames(s *site, b *browser) {
	b.t.Helper()
	name := strings.Repeat("w", 60)
	s.runCLI(s.owner(), "", "app", "create", name, "--team", name, "--environment", name[:30], "--output", "json")

	b.open("/console/applications")
	b.requireText(name)
	b.saveScreenshot("applications-long-names.png")
	if scrolls := b.each(".scroll", "e.scrollWidth > e.clientWidth"); !slices.Equal(scrolls, []string{"false"}) {
		b.t.Errorf("the list of applications scrolls sideways: %q", scrolls)
	}
}

// checkNavigation checks that the sidebar is visible without scrolling, and that the menu opens on a phone.
func checkNavigation(b *browser) {
	b.t.Helper()
	bottoms, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]float64](
		`[...document.querySelectorAll(".sidebar a")].map((a) => a.getBoundingClientRect().bottom)`))
	if err != nil || len(bottoms) == 0 || len(bottoms) > 14 || slices.Max(bottoms) > 800 {
		b.t.Errorf("the sidebar entries end at %v px (%v), want at most 14 above 800 px", bottoms, err)
	}
	b.setScreen(phone, "light")
	b.do("open the menu", chromedp.Click(chromedp.CSS("#menu summary")))
	b.saveScreenshot("menu-phone-light.png")
	b.openTab("HSMs", "Master keys")
	b.requireTitle("Master keys")
	b.setScreen(desk, "light")
}

// checkManualCode checks that the manual's long commands scroll on a phone instead of wrapping.
func checkManualCode(b *browser, axe string) {
	b.t.Helper()
	capturePage(b, axe, "manual-code", "/console/manual/develop/ci")

	b.setScreen(phone, "light")
	scrolls := b.each(".manual pre", "e.scrollWidth > e.clientWidth")
	if !slices.Contains(scrolls, "true") {
		b.t.Error("no code block of the manual scrolls on a phone")
	}
	b.setScreen(desk, "light")
}

// checkPicker checks that a picker's suggestions follow the typed text.
func checkPicker(b *browser) {
	b.t.Helper()
	b.open("/console/elements")
	b.do("type part of a name", chromedp.SendKeys(chromedp.CSS("#f-picked"), "invoices,PII"),
		chromedp.WaitReady(chromedp.CSS(`#l-picked option[value="invoices,user-pii"]`)))
	b.requireNoCSPViolation()
}

// capturePage opens a page, has it looked at, and saves screenshots in both themes. Operation pages share one layout and get fewer checks.
func capturePage(b *browser, axe, name, path string) {
	b.t.Helper()
	if name == "" {
		name = "overview"
	}
	b.open(path)
	if status, err := chromedp.Run(b.ctx, chromedp.Evaluate[int](`performance.getEntriesByType("navigation")[0].responseStatus`)); err != nil || status != 200 {
		b.t.Errorf("%s answers %d: %v", path, status, err)
	}
	inspectPage(b, axe, name, path)
}

// inspectPage is like capturePage, for the page that is open.
func inspectPage(b *browser, axe, name, path string) {
	b.t.Helper()
	act := strings.HasPrefix(name, "do-")
	themes := axeThemes(b, act)
	if len(themes) > 0 {
		b.do("load axe", chromedp.Evaluate[chromedp.Void](axe+";undefined"))
	}

	for _, colours := range []string{"light", "dark"} {
		if *pictures != "" {
			for _, at := range []screen{phone, desk} {
				b.setScreen(at, colours)
				b.saveScreenshot(fmt.Sprintf("%s-%s-%s.png", name, at.name, colours))
			}
		}
		for _, at := range []screen{desk, smallPhone} {
			if act && colours == "light" && at == smallPhone {
				continue
			}
			if colours == "dark" && at == desk { // both themes have the same layout
				continue
			}
			b.setScreen(at, colours)
			if outside, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]string](fmt.Sprintf(wide, at.width))); err != nil || len(outside) > 0 {
				b.t.Errorf("%s is wider than a %s: %v %v", path, at.name, err, outside)
			}
		}
		if !slices.Contains(themes, colours) {
			continue
		}
		findings, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]violation](fmt.Sprintf(checkAccessibility, axeRules[colours]), chromedp.EvalAwaitPromise))
		if err != nil {
			b.t.Fatalf("%s: axe: %v", path, err)
		}
		for _, f := range findings {
			b.t.Errorf("%s in %s colours: %s (%s)\n%s", path, colours, f.Help, f.ID, strings.Join(f.Where, "\n"))
		}
	}
	b.setScreen(desk, "light")
}

// The kinds of elements that axe has checked on operation pages, and in the dark theme.
var operationElements, darkElements sync.Map

// axeThemes returns the themes in which axe checks the open page. Operation pages share a template and all pages share
// their colors, so a quick run checks an operation page or the dark theme only if the page has a new kind of element.
func axeThemes(b *browser, operation bool) []string {
	b.t.Helper()
	themes, checked := []string{"light", "dark"}, &darkElements
	if operation {
		themes, checked = []string{"light"}, &operationElements
	}

	if testenv.Quick() && !recordElements(b, checked) {
		return themes[:len(themes)-1]
	}
	return themes
}

// recordElements adds the open page's kinds of elements to seen, and reports whether any was new.
func recordElements(b *browser, seen *sync.Map) (added bool) {
	b.t.Helper()
	for _, kind := range b.each("body *", `[e.tagName, e.getAttribute("class"), e.getAttribute("type")]`) {
		if _, known := seen.LoadOrStore(kind, true); !known {
			added = true
		}
	}
	return added
}

// saveScreenshot saves a screenshot if -pictures is set.
func (b *browser) saveScreenshot(name string) {
	b.t.Helper()
	if *pictures == "" {
		return
	}
	b.do("scroll to the top", chromedp.Evaluate[chromedp.Void]("void scrollTo(0, 0)")) // the sidebar is sticky
	png, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
	if err == nil {
		err = os.WriteFile(filepath.Join(*pictures, name), png, 0o644) // #nosec G306 -- everybody may look
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// fillSite makes a few things, so that pages have something to show.
func fillSite(s *site) {
	s.t.Helper()
	owner := s.owner()
	s.runCLI(owner, "", "context", "create", "invoices", "--description", "what customers owe")
	s.runCLI(owner, "", "key", "create", "bills", "--context", "invoices", "--algorithm", "ML-DSA-65")
	s.runCLI(owner, "", "policy", "create", "small", "--context", "invoices", "--operation", "protect", "--expression", "data.size <= 1000", "--message", "an invoice fits into 1000 bytes")
	s.runCLI(owner, "", "cluster", "invite")
	s.runCLI(owner, "", "backup", "create")
	s.runCLI(filepath.Join(s.dir, "1", "app.token"), "hello", "encrypt", "--context", "user-pii")
}
