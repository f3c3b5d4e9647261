//go:build e2e

package browsertest

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
)

func TestAdministrationPages(t *testing.T) {
	a := underDualControl(t)
	a.task("fips", a.checkFIPS)
	a.task("settings", a.addAuditSink)
	a.task("manual", a.followFinding)
	a.task("node", a.readNodePage)
	a.task("downloads", a.downloadReports)
	a.task("certificate", a.replaceCertificate)
	a.task("unseal", func() { a.duringOutage(a.sealAndUnseal) })
}

func (a *administration) checkFIPS() {
	b := a.owner
	b.openProcedure("FIPS check")
	b.choose("Run check")
	b.requireText("Nothing that was checked would stop working.")
	a.inspect(b, "fips")
}

func (b *browser) search(text string) {
	b.t.Helper()
	b.navigate("search for "+text, chromedp.SendKeys(chromedp.CSS(`header [name="q"]`), text+"\r"))
}

// addAuditSink finds the form by searching, corrects bad input, tests the change, and has it approved.
func (a *administration) addAuditSink() {
	var received atomic.Bool
	collector := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer hunter2" {
			received.Store(true)
		}
	}))
	a.root.Cleanup(collector.Close)
	b := a.owner
	b.search("sink")
	b.requireText("audit.sinks[].url")
	a.inspect(b, "search")
	b.choose("Audit sinks and retention")
	b.fillIn("kind", "https")
	b.choose("Add sink")
	b.fillIn("name", "siem")
	b.fillIn("url", "nowhere")
	b.fillIn("token", "hunter2")
	b.fillIn("ca", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: collector.Certificate().Raw})))
	b.choose("Test")
	a.requireMarked(b, "url=nowhere")
	if b.each("html", `e.outerHTML.includes("hunter2")`)[0] != "false" {
		a.t.Error("the page contains the secret")
	}
	a.inspect(b, "settings-invalid")

	b.fillIn("url", collector.URL)
	b.choose("Test")
	b.found(`(?s)Test results.*passed.*Differences.*(siem)`)
	b.forbidText("failed")
	a.inspect(b, "settings-preview")
	b.acceptWarnings()
	b.choose("Save")
	b.requireText("Approval required")
	a.inspect(b, "settings-requested")

	b = a.bob
	b.follow("Approvals")
	b.choose("Approve")
	b.requireText("siem")
	b.acceptWarnings()
	b.submit("Approve")
	b.requireText("Applied as revision")
	b.open("/console/cluster-settings/audit")
	b.requireText("siem")
	a.inspect(b, "settings-group")
	until(a.t, "a request with the token", received.Load)
}

func (b *browser) acceptWarnings() {
	b.t.Helper()
	if slices.Contains(b.visibleFields(), "accept-warnings") {
		b.check("accept-warnings", "yes")
	}
}

func (a *administration) followFinding() {
	b := a.owner
	b.open("/console/")
	a.inspect(b, "findings")
	b.navigate("open a finding's help", chromedp.Click(chromedp.CSS(`td a[href^="/console/manual/"][href*="#"]`)))
	if headings := b.each(".manual :target", "e.textContent"); len(headings) != 1 {
		a.t.Errorf("%s leads to no section:\n%s", b.path(), b.pageText())
	}
	a.inspect(b, "manual")
}

func (a *administration) readNodePage() {
	b := a.owner
	b.open("/console/nodes")
	b.choose("node-2")
	for _, pattern := range []string{
		`(Warnings)`, `Uptime\s+<?(\d)`, `Data disk\s+.*(used)`, `Memory.*\s+.*(used)`, `Profile\s+(softhsm2)`,
		`API certificate\t.+\t.*(localhost)`,
	} {
		b.found(pattern)
	}
	a.inspect(b, "node")
}

// download presses a button and returns the file that the browser saves.
func (b *browser) download(button, name string) (content []byte) {
	b.t.Helper()
	dir := b.t.TempDir()
	b.do("allow downloads", chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		_, err := chromedp.Call(ctx, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{
			Behavior: cdpbrowser.SetDownloadBehaviorBehaviorAllow, DownloadPath: dir,
			BrowserContextID: chromedp.FromContext(b.ctx).BrowserContextID,
		})
		return err
	}))
	b.press(button)
	b.waitFor(name, func() bool {
		content, _ = os.ReadFile(filepath.Join(dir, name)) // it gets this name when it is complete
		return len(content) > 0
	})
	return content
}

func (a *administration) downloadReports() {
	b := a.bob
	b.open("/console/nodes")
	a.inspect(b, "nodes")
	bundle := b.download("Download support bundle", "support-bundle.json")
	if !json.Valid(bundle) || !bytes.Contains(bundle, []byte("node-4")) {
		a.t.Errorf("the support bundle lacks the cluster status: %.500s", bundle)
	}

	b.follow("Audit log", "Download evidence pack")
	b.fillIn("to", "soon")
	b.choose("Download evidence pack")
	b.requireText("must be a later date")
	a.requireMarked(b, "to=soon")
	a.inspect(b, "evidence")
	b.fillIn("to", " ") // now; fillIn cannot set an empty value
	content := b.download("Download evidence pack", "evidence.zip")
	pack, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	a.must(err)
	_, err = fs.Stat(pack, "report.html")
	a.must(err)
}

// requireMarked requires that one field is marked as invalid, given as NAME=VALUE.
func (a *administration) requireMarked(b *browser, want string) {
	a.t.Helper()
	if got := b.each("[aria-invalid]", `e.name + "=" + e.value`); !slices.Equal(got, []string{want}) {
		a.t.Errorf("got the marked fields %q, want %q", got, want)
	}
}

// sealAndUnseal seals the cluster and unseals each node. In between, the first node has no quorum.
func (a *administration) sealAndUnseal() {
	b := a.owner
	b.open("/console/nodes")
	b.choose("Seal cluster")
	b.submit("Seal cluster")
	b.requireText("Sealed ")
	b.forbidText("not sealed")
	for _, h := range a.hosts {
		b.url = h.url()
		b.reopenUntil("/console/nodes", "Unseal node")
		var setup struct{ Code string }
		until(a.t, "the setup code", func() bool {
			content, err := os.ReadFile(h.file("setup.json"))
			return err == nil && json.Unmarshal(content, &setup) == nil
		})
		if h == a.hosts[0] {
			b.fillIn("code", "wrong")
			b.choose("Unseal node")
			b.requireTitle("This node is sealed")
			a.inspect(b, "sealed")
		}
		b.fillIn("code", setup.Code)
		b.choose("Unseal node")
		b.requireTitle("The node is unsealed")
		if h == a.hosts[0] {
			a.inspect(b, "unsealed")
			a.readPagesWithoutQuorum()
		}
	}
	a.enter(b, a.hosts[0])
	a.awaitHealthy(4)
}

func (a *administration) readPagesWithoutQuorum() {
	visitor := newBrowser(a.t, a.chromium, a.hosts[0].url())
	for name, b := range map[string]*browser{"no-quorum": a.bob, "no-quorum-visitor": visitor} {
		b.reopenUntil("/console/nodes", "Next step: ")
		b.found(`(?i)(quorum)`)
		a.inspect(b, name)
	}
	visitor.forbidText("node-2", "node-3", a.hosts[1].peer)
}
