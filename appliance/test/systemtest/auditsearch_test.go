//go:build !race

package systemtest

import (
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestAuditSearch finds an audit record by the receipt in the response, and checks that each tenant sees only its own
// records.
func TestAuditSearch(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	owner := d.as("owner.token")
	blue := d.with(acceptInvitation(t, d, postCreated[wire.InvitedTenant](owner, "/api/v1/tenants", wire.CreateTenantRequest{Name: "blue"}).InvitationCode, "blue-owner"))
	status, header, _ := d.as("app.token").do(http.MethodPost, "/api/v1/crypto/encrypt", wire.EncryptRequest{Plaintext: []byte("x"), Context: "user-pii"})
	receipt := header.Get("Audit-Receipt")
	if status != http.StatusOK || receipt == "" {
		t.Fatalf("encrypt: %d, receipt %q", status, receipt)
	}
	find := func(c *caller, query url.Values) wire.AuditResponse {
		t.Helper()
		return requestOK[wire.AuditResponse](c, http.MethodGet, "/api/v1/audit?"+query.Encode(), nil)
	}
	one := url.Values{"receipt": {receipt}}
	found := find(owner, one)
	if len(found.Records) != 1 || found.Records[0].Receipt() != receipt || found.Records[0].Action != "crypto.encrypt" ||
		!strings.HasPrefix(found.Records[0].UserAgent, "Go-http-client/") || found.Next != "" {
		t.Errorf("by its receipt: %+v", found)
	}
	if found := find(blue, one); len(found.Records) != 0 || found.Absent == "" {
		t.Errorf("another tenant sees %+v", found)
	}
	forged := url.Values{"receipt": {receipt[:len(receipt)-4] + "beef"}}
	if found := find(owner, forged); len(found.Records) != 0 || found.Absent == "" {
		t.Errorf("by the receipt of another record: %+v", found)
	}
	if found := find(blue, url.Values{"limit": {"1000"}}); len(found.Records) == 0 {
		t.Error("a tenant does not see its own records")
	} else {
		mine := requestOK[wire.WhoAmIResponse](blue, http.MethodGet, "/api/v1/session", nil).TenantID
		for _, r := range found.Records {
			if r.Tenant != mine {
				t.Errorf("another tenant sees %+v", r)
			}
		}
	}
	if found := find(owner, url.Values{"changes": {"true"}, "limit": {"1000"}}); len(found.Records) == 0 {
		t.Error("nobody made the tenant")
	} else {
		for _, r := range found.Records {
			if r.Result != "success" || strings.HasPrefix(r.Action, "crypto.") || strings.HasSuffix(r.Action, ".list") {
				t.Errorf("%s %s is no change", r.Action, r.Result)
			}
		}
	}
	for _, c := range []struct {
		who  *caller
		rows int
	}{{owner, 1}, {blue, 0}} {
		used := requestOK[wire.AuditUsageResponse](c.who, http.MethodGet, "/api/v1/audit/usage", nil)
		if len(used.Usage) != c.rows || used.Since == "" || len(used.Missing) > 0 || c.rows > 0 && (used.Usage[0].Calls != 1 || used.Usage[0].Name == "") {
			t.Errorf("want %d rows of usage, got %+v", c.rows, used)
		}
	}
	whole := requestOK[wire.AuditUsageResponse](owner, http.MethodGet, "/api/v1/audit/usage?tenants=true", nil)
	if len(whole.Usage) != 1 || whole.Usage[0].Calls != 1 || whole.Usage[0].Subject != "" || whole.Usage[0].TenantName == "" {
		t.Errorf("operators see of the tenants %+v", whole)
	}
	if status, _, _ := blue.do(http.MethodGet, "/api/v1/audit/usage?tenants=true", nil); status != http.StatusForbidden {
		t.Errorf("the owner of a tenant asks for all tenants: %d", status)
	}
	if found := find(owner, url.Values{"action": {"audit.search"}, "result": {"success"}}); len(found.Records) < 1 {
		t.Error("searches leave no record")
	}
}

// TestAuditLines checks that the API returns audit log lines exactly as stored on disk, and that another tenant gets
// only the hashes of records that it may not read.
func TestAuditLines(t *testing.T) {
	testenv.Slow(t)
	dir := filepath.Join(t.TempDir(), "D")
	d := dev(t, dir)
	owner := d.as("owner.token")
	blue := d.with(acceptInvitation(t, d, postCreated[wire.InvitedTenant](owner, "/api/v1/tenants", wire.CreateTenantRequest{Name: "blue"}).InvitationCode, "blue-owner"))
	logs := requestOK[wire.AuditLogsResponse](owner, http.MethodGet, "/api/v1/audit/logs", nil).Logs
	if len(logs) != 1 || logs[0].First != 1 || logs[0].Last < 10 {
		t.Fatalf("logs %+v", logs)
	}
	query := url.Values{"node": {logs[0].Node}, "last": {strconv.FormatUint(logs[0].Last, 10)}}
	printed, err := exec.Command(binary, "audit", "print", filepath.Join(dir, "audit")).Output()
	noError(t, err)
	written := strings.SplitAfter(string(printed), "\n")[1:] // skip the header
	for name, c := range map[string]*caller{"owner": owner, "owner of another tenant": blue} {
		status, _, body := c.do(http.MethodGet, "/api/v1/audit/lines?"+query.Encode(), nil)
		lines := strings.SplitAfter(string(body), "\n")
		if status != http.StatusOK || len(lines) != int(logs[0].Last)+1 {
			t.Fatalf("%s: %d, %d lines", name, status, len(lines))
		}
		own, others := 0, 0
		for i, line := range lines[:len(lines)-1] {
			number, _, _ := strings.Cut(written[i], `,"synced"`)
			switch line {
			case written[i]:
				own++
			case number + written[i][strings.LastIndex(written[i], `,"hash"`):]:
				others++
			default:
				t.Errorf("%s gets %s, in the file is %s", name, line, written[i])
			}
		}
		if own == 0 || others == 0 {
			t.Errorf("%s sees %d records and not %d", name, own, others)
		}
	}
}
