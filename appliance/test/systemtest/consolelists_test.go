//go:build !race

package systemtest

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

func TestConsoleListsAndSearch(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	port := freePorts(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed",
		"--listen", fmt.Sprint("127.0.0.1:", port), "--cluster", fmt.Sprint("127.0.0.1:", port+1))
	owner, b := d.as("owner.token"), browse(t, d, d.file("owner.token"))
	for i := range 110 {
		postCreated[wire.IssuedApplication](owner, "/api/v1/applications",
			wire.CreateApplicationRequest{Name: fmt.Sprintf("web-shop-%03d", i), Team: []string{"red", "blue"}[i%2]})
	}
	var page string
	open := func(path string, wanted ...string) {
		t.Helper()
		for range 10 { // on a stalled host, the list gives up on the audit log
			if _, page = b.open(path, nil); !strings.Contains(page, "Last use is not shown") {
				break
			}
		}
		if !regexp.MustCompile("(?s)" + strings.Join(wanted, ".*")).MatchString(page) {
			t.Fatalf("%s lacks %q: %s", path, wanted, page)
		}
	}
	click := func(label string, wanted ...string) {
		t.Helper()
		link := regexp.MustCompile(`href="([^"]+)"[^>]*>(?:<bdi>)?` + label + `<`).FindStringSubmatch(page)
		if link == nil {
			t.Fatalf("there is no link %q: %s", label, page)
		}
		open(html.UnescapeString(link[1]), wanted...)
	}
	open("/console/search?q=SHOP-", "shop-000", "shop-009", "1–10 of 110")
	click("Show all 110 results", "shop-000", "none found", "1–50 of 110")
	click("Application", `aria-sort="descending"`, "shop-109", "shop-060")
	click("Next page", "shop-059", "51–100 of 110")
	click("Next page", "shop-009", "101–110 of 110")
	click("Previous page", "shop-059", "shop-010", "51–100 of 110")
	click("red", "shop-108", "shop-106", "1–50 of 55")
	click("Next page", "shop-008", "51–55 of 55")
	open("/console/applications?status=disabled", "Nothing matches the filter")

	if _, err := encryptOnce(b.client, d.url, d.file("app.token"), "text", nil); err != nil {
		t.Fatal(err)
	}
	click("Clear filters", `"Last use">(<bdi>)?<time`, "on all nodes since")
	if other := requestOK[wire.AuditUsageResponse](owner, http.MethodGet, "/api/v1/audit/usage?subjects=app_other", nil); len(other.Usage) > 0 {
		t.Errorf("the usage of another subject is %v", other.Usage)
	}

	open("/console/inventory")
	click("Next page")
	click("Previous page", "user-pii")

	node := requestOK[wire.Cluster](owner, http.MethodGet, "/api/v1/cluster", nil).Members[0]
	open("/console/search?q="+url.QueryEscape(strings.ToUpper(node.Name[1:])), "/console/nodes/"+node.ID)
	open("/console/search?q=PII", "/console/contexts/user-pii")
	open("/console/search?q=no-such-name", "No results")
}
