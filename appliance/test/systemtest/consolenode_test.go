//go:build !race

package systemtest

import (
	"archive/zip"
	"encoding/json"
	"html"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/evidence"
	"cryptoserve/api/supportbundle"
	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
	"cryptoserve/tools/dev/testenv"
)

// TestConsoleManagesAnotherNode uses one node's console for a second node's page and certificate, for repeated forms and for downloads.
// It runs alone, because its forms are not retried after an election.
func TestConsoleManagesAnotherNode(t *testing.T) {
	testenv.Slow(t)
	dir, settings := filepath.Join(t.TempDir(), "node-1"), filepath.Join(t.TempDir(), "names.yaml")
	noError(t, os.WriteFile(settings, []byte("names: [127.0.0.1, keys.example.com]\n"), 0o600))
	args := memberArgs(t, dir)
	d := start(t, dir, args...)
	owner, b := d.retrying(d.file("owner.token")), browse(t, d, d.file("owner.token"))
	second := joinNode(t, owner, "node-2", "--config", settings)
	var id string
	waitFor(t, "two healthy voters", func() bool {
		c := requestOK[wire.Cluster](owner, http.MethodGet, "/api/v1/cluster", nil)
		for _, m := range c.Members {
			if m.Name == "node-2" && m.Process != nil && m.Process.UptimeSeconds > 0 {
				id = m.ID
			}
		}
		return c.Healthy == 2 && id != ""
	})
	b.repeatForms(owner, browse(t, second, b.token))
	b.replaceCertificate(owner, id)
	b.download()
	b.repeatAfterRestart(args)
}

func (b *browser) replaceCertificate(owner *caller, id string) {
	step := func(want, issuer string) {
		b.t.Helper()
		p := requestOK[wire.CertificateProcedure](owner, http.MethodGet, "/api/v1/cluster/members/"+id+"/certificate", nil)
		if p.Step != want || p.Installed.Issuer != issuer {
			b.t.Fatalf("got %+v with %+v, want the step %s and the issuer %q", p, p.Installed, want, issuer)
		}
	}
	step("not-started", "")
	text, _ := b.submit("/console/do/request-node-certificate/" + id)
	step("requested", "")
	ca, install := newTestCA(b.t), "/console/do/install-node-certificate/"+id
	request := regexp.MustCompile(`(?s)-----BEGIN.*END CERTIFICATE REQUEST-----`).FindString(html.UnescapeString(text))
	chain := string(ca.issue([]byte(request), 100*24*time.Hour))
	for _, c := range []struct{ chain, root, says string }{
		{chain, string(encodePEM(ca.root)), "Clients must trust CN=Company Root"},
		{chain, string(encodePEM(newTestCA(b.t).root)), "does not lead to a trusted CA"},
		{string(encodePEM(ca.issuer)), "", "matches the private key"},
		{string(ca.issue([]byte(request), -time.Minute)), "", "expired at"},
		{chain + "-----BEGIN PRIVATE KEY-----\ns3cret", "", "must not contain a private key"},
	} {
		text, _ := b.submit(install, "chain", c.chain, "root", c.root)
		if !strings.Contains(text, c.says) || strings.Contains(text, "s3cret") {
			b.t.Errorf("want %q and no key: %s", c.says, text)
		}
	}
	step("requested", "")
	b.submit(install, "chain", chain, "install", "yes")
	step("installed", "CN=Company Issuer")
	for _, want := range []string{"Data disk", " used (", "CN=Company Issuer for keys.example.com", "Sessions in use"} {
		b.expectOnPage("/console/nodes/"+id, want, true)
	}
	b.submit("/console/do/undo-node-certificate/"+id, "to", "cluster-ca")
	step("not-started", "")
	b.submit("/console/do/undo-node-certificate/"+id, "to", "previous")
	step("installed", "CN=Company Issuer")
}

func (b *browser) download() {
	var bundle supportbundle.Bundle
	_, text := b.open("/console/support-bundle", nil)
	if err := json.Unmarshal([]byte(text), &bundle); err != nil || len(bundle.Parts) != 4 || bundle.Program == "" {
		b.t.Errorf("got the bundle %.500s, %v, want four parts and a version", text, err)
	}
	text, rejection := b.submit("/console/do/download-evidence/", "to", "")
	if free, _, err := audit.Space(b.t.TempDir()); err == nil && free < 2<<30 && strings.Contains(text, "of free disk space") {
		return // the rejection is right on a small file system
	}
	pack, err := zip.NewReader(strings.NewReader(text), int64(len(text)))
	if err != nil {
		b.t.Fatalf("got %q, %v, want a ZIP file", rejection, err)
	}
	dir := b.t.TempDir()
	noError(b.t, os.CopyFS(dir, pack))
	if report, err := evidence.Verify(dir, evidence.Check{}); err != nil || report.Verdict == evidence.Tampered {
		b.t.Errorf("got %+v, %v, want an intact pack", report, err)
	}
	_, err = os.Stat(filepath.Join(dir, "report.html"))
	noError(b.t, err)
}
