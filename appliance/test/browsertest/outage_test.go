//go:build e2e

package browsertest

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
)

const (
	healthyDashboard = "Responding on 2 of 2 nodes"
	lossNotice       = "This node is unavailable. Last contact: "
)

// fastTimers makes a page probe, and give up waiting, four times as fast. Requests keep their timeouts.
const fastTimers = `{
  const wait = setTimeout;
  window.setTimeout = (action, delay) => wait(action, delay / 4);
}; undefined`

// TestOpenPagesShowOutages leaves a dashboard, a form and the sign-in page open, and never reloads them. With two
// voters, stopping the other one is a quorum loss.
func TestOpenPagesShowOutages(t *testing.T) {
	f := startFleet(t, "", [][]string{nil})
	own, other := f.hosts[0], f.hosts[1]
	chromium := startChromium(t)
	dashboard := openAsOwner(f, newBrowser(t, chromium, own.url()), "/console/", healthyDashboard)
	form := openAsOwner(f, newBrowser(t, chromium, own.url()), "/console/do/create-context/", "cryptoserve context create")
	form.fillIn("name", "half-typed")
	signIn := newBrowser(t, chromium, own.url())
	signIn.open("/console/sign-in")
	signIn.do("speed up the timers", chromedp.Evaluate[chromedp.Void](fastTimers))

	awaitOutage := func(cause string) {
		t.Helper()
		for _, b := range []*browser{dashboard, form, signIn} {
			b.waitFor("the notice and "+cause, func() bool {
				page := b.pageText()
				noticed := strings.Contains(page, lossNotice) && strings.Contains(page, cause)
				return noticed && !strings.Contains(page, "Cluster health")
			})
		}
	}
	awaitRecovery := func() {
		t.Helper()
		dashboard.awaitText(healthyDashboard)
		form.waitFor("the notice to clear", func() bool { return !form.shows(lossNotice) })
		signIn.waitFor("the notice to clear", func() bool { return !signIn.shows(lossNotice) })
	}

	t.Log("the node is sealed")
	f.runCLI(f.owner(), "", "seal", "--yes", "--server", own.url())
	awaitOutage("This node is sealed")
	inspectPage(dashboard, string(f.read(*axeFile)), "overview-sealed", "the dashboard of a sealed node")
	until(t, "the setup code", func() bool {
		_, err := os.Stat(own.file("setup.json"))
		return err == nil
	})
	f.runCLI(f.owner(), "", "unseal", "--setup", own.file("setup.json"))
	awaitRecovery()

	t.Log("the cluster loses quorum")
	f.stop(other, syscall.SIGKILL)
	awaitOutage("It cannot reach a quorum.")
	f.serve(other)
	awaitRecovery()

	t.Log("the node hangs")
	f.must(own.process.Cmd.Process.Signal(syscall.SIGSTOP))
	awaitOutage("reload the page")
	f.must(own.process.Cmd.Process.Signal(syscall.SIGCONT))
	awaitRecovery()

	t.Log("the node is killed")
	f.stop(own, syscall.SIGKILL)
	awaitOutage("reload the page")
	f.serve(own)
	awaitRecovery()

	if got := form.each(`main [name="name"]`, "e.value")[0]; got != "half-typed" {
		t.Errorf("the form has the name %q, want what was typed", got)
	}
	dashboard.requireNoCSPViolation()
	form.requireNoCSPViolation()
}

// openAsOwner signs in, and opens a page that shows a text.
func openAsOwner(f *fleet, b *browser, path, text string) *browser {
	f.t.Helper()
	b.open("/console/sign-in")
	b.signIn("owner", strings.TrimSpace(string(f.read(f.hosts[0].file("owner.password")))), "Sign out")

	b.reopenUntil(path, text)
	b.do("speed up the timers", chromedp.Evaluate[chromedp.Void](fastTimers))
	return b
}
