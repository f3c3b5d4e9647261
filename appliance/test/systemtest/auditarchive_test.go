//go:build !race

package systemtest

import (
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// archivedCluster is a cluster whose nodes archive their audit logs to one directory.
type archivedCluster struct {
	t     *testing.T
	share string
	first *daemon
}

// TestAuditEvidenceSurvivesNodeReplacement replaces a node of a mostly idle cluster. The archive and the exports must
// verify, searches must find the old node's records, and the loss of one of its files must change both verdicts.
func TestAuditEvidenceSurvivesNodeReplacement(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := &archivedCluster{t: t, share: t.TempDir()}
	config, dir := filepath.Join(t.TempDir(), "config.yaml"), filepath.Join(t.TempDir(), "node-1")
	text := "version: 1\nbackup: {targets: [{name: share, directory: " + c.share + "}]}\naudit: {archive: share}\n"
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c.first = start(t, dir, append(memberArgs(t, dir), "--config", config)...)
	ownerToken := c.first.file("owner.token")
	owner := c.first.retrying(ownerToken)
	tenant := postCreated[wire.InvitedTenant](owner, "/api/v1/tenants", wire.CreateTenantRequest{Name: "blue"})
	blueToken := acceptInvitation(t, c.first, tenant.InvitationCode, "blue-owner")
	joinNode(t, owner, "idle", "--config", config)
	old := joinNode(t, owner, "old", "--config", config)
	c.awaitArchive()

	request := wire.EncryptRequest{Plaintext: []byte("x"), Context: "user-pii"}
	_, header, _ := old.retrying(c.first.file("app.token")).do(http.MethodPost, "/api/v1/crypto/encrypt", request)
	receipt, quietSince := header.Get("Audit-Receipt"), time.Now().Format(time.RFC3339Nano)
	oldID, _, _ := strings.Cut(receipt, "/")
	c.stopAndArchive(old, oldID)
	c.awaitArchive("--to", quietSince, "--receipt", receipt)
	requestOK[wire.ClusterMember](owner, http.MethodDelete, "/api/v1/cluster/members/"+oldID, wire.RemoveMemberRequest{})
	joinNode(t, owner, "new", "--config", config)
	c.awaitArchive("--receipt", receipt)

	search := func(token string, query url.Values) wire.AuditResponse {
		return requestOK[wire.AuditResponse](c.first.retrying(token), http.MethodGet, "/api/v1/audit?"+query.Encode(), nil)
	}
	encryptions := url.Values{"action": {"crypto.encrypt"}}
	var found wire.AuditResponse
	waitFor(t, "the old node's record in a search", func() bool {
		found = search(ownerToken, encryptions)
		return slices.ContainsFunc(found.Records, func(r wire.AuditRecord) bool { return r.Receipt() == receipt })
	})
	if len(found.Warnings) > 0 {
		t.Errorf("a search of a complete archive warns: %v", found.Warnings)
	}
	if found := search(blueToken, url.Values{"receipt": {receipt}}); len(found.Records) > 0 {
		t.Errorf("another tenant sees %+v", found.Records)
	}
	for token, visible := range map[string]bool{ownerToken: true, blueToken: false} {
		lines := c.awaitExport(token, "VERIFIED", oldID+": records 1 to")
		if strings.Contains(lines, `"action":"crypto.encrypt"`) != visible {
			t.Errorf("the export has the encryption: got %t, want %t", !visible, visible)
		}
	}

	files, err := filepath.Glob(filepath.Join(c.share, "audit-archive", "*."+oldID+".1", "*", "*.zst"))
	if err != nil || len(files) < 2 {
		t.Fatalf("got the files %v, %v, want one from the start and one from the stop", files, err)
	}
	last, aside := files[len(files)-1], filepath.Join(t.TempDir(), "last")
	c.rename(last, aside)
	c.awaitExport(ownerToken, "INCOMPLETE", "are not in the audit archive")
	waitFor(t, "a warning about the tail", func() bool {
		return strings.Contains(strings.Join(search(ownerToken, encryptions).Warnings, ""), "are not in the audit archive")
	})
	c.rename(aside, last)
	c.rename(files[0], aside)
	c.awaitExport(ownerToken, "INCOMPLETE", "are missing from the audit archive")
	out, code := run(t, "audit", "verify-archive", c.share)
	if code != 6 || !strings.Contains(out, oldID+": records 1 to") {
		t.Errorf("got exit code %d, want 6 for the missing file:\n%s", code, out)
	}
}

func (c *archivedCluster) rename(from, to string) {
	c.t.Helper()
	if err := os.Rename(from, to); err != nil {
		c.t.Fatal(err)
	}
}

// cli runs the CLI against the first node and returns its output, whether or not it succeeds.
func (c *archivedCluster) cli(token string, args ...string) string {
	cmd := exec.Command(cliPath(c.t), args...)
	cmd.Env = []string{
		"CRYPTOSERVE_HOME=" + c.t.TempDir(), "CRYPTOSERVE_SERVER=" + c.first.url, "CRYPTOSERVE_TOKEN=" + token,
		"CRYPTOSERVE_CA=" + filepath.Join(c.first.dir, "ca.pem"),
	}
	out, _ := cmd.CombinedOutput()
	return string(out)
}

// await repeats a verification until its report has all the given texts. Genuine evidence is never tampered.
func (c *archivedCluster) await(verify func() string, texts ...string) {
	c.t.Helper()
	previous := ""
	waitFor(c.t, "a report with "+strings.Join(texts, " and "), func() bool {
		report := verify()
		if strings.Contains(report, "TAMPERED") {
			c.t.Fatal(report)
		}
		if report != previous {
			c.t.Log(report)
		}
		previous = report
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(report, text) })
	})
}

// awaitArchive waits until the archive verifies against the current trust policy.
func (c *archivedCluster) awaitArchive(flags ...string) {
	c.t.Helper()
	policy := filepath.Join(c.t.TempDir(), "audit.policy")
	waitFor(c.t, "the trust policy", func() bool {
		c.cli(c.first.file("owner.token"), "audit", "policy", "--out", policy)
		_, err := os.Stat(policy)
		return err == nil
	})
	c.await(func() string {
		out, _ := run(c.t, append([]string{"audit", "verify-archive", c.share, "--policy", policy}, flags...)...)
		return out
	}, "VERIFIED")
}

// awaitExport waits for an export whose report has the given texts, and returns its records.
func (c *archivedCluster) awaitExport(token string, texts ...string) string {
	c.t.Helper()
	var dir string
	c.await(func() string {
		dir = c.t.TempDir()
		return c.cli(token, "audit", "export", "--out", dir)
	}, texts...)
	files, _ := filepath.Glob(filepath.Join(dir, "*", "*.ndjson")) // the pattern is valid
	var lines []byte
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			c.t.Fatal(err)
		}
		lines = append(lines, text...)
	}
	return string(lines)
}

// stopAndArchive stops a node. If a busy host kept it from archiving its shutdown in time, it gets another attempt.
func (c *archivedCluster) stopAndArchive(d *daemon, id string) {
	c.t.Helper()
	stopped := regexp.MustCompile(`"cause":"stop".*\n.*"action":"audit.tally".*\n$`)
	for range 5 {
		d.stop()
		archived, _ := exec.Command(binary, "audit", "export-archive", c.share).Output() // the verdict is checked later
		own := regexp.MustCompile(`.*"node":"`+id+`".*\n`).FindAllString(string(archived), -1)
		printed, _ := run(c.t, "audit", "print", filepath.Join(d.dir, "audit"))
		if stopped.MatchString(strings.Join(own, "")) && strings.HasSuffix(printed, own[len(own)-1]) {
			return
		}
		d = start(c.t, d.dir, "serve", "--config", filepath.Join(d.dir, "config.yaml"))
	}
	c.t.Fatal("the node does not archive its shutdown")
}
