//go:build !race

package systemtest

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// browser is a console client without JavaScript.
type browser struct {
	t      *testing.T
	d      *daemon
	client *http.Client
	token  string
}

func browse(t *testing.T, d *daemon, token string) *browser {
	t.Helper()
	transport := d.transport()
	t.Cleanup(transport.CloseIdleConnections)
	return &browser{t: t, d: d, token: token, client: &http.Client{
		Jar: &noticeJar{}, Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// noticeJar keeps only the cookie of a notice, because tests choose the session.
type noticeJar struct{ notice atomic.Pointer[http.Cookie] }

func (j *noticeJar) SetCookies(_ *url.URL, cookies []*http.Cookie) {
	for _, cookie := range cookies {
		if cookie.Name == "__Host-notice" {
			j.notice.Store(cookie)
		}
	}
}

func (j *noticeJar) Cookies(*url.URL) []*http.Cookie {
	if cookie := j.notice.Load(); cookie != nil && cookie.MaxAge > 0 {
		return []*http.Cookie{cookie}
	}
	return nil
}

// open requests a page or submits a form to it.
func (b *browser) open(path string, form url.Values, header ...string) (*http.Response, string) {
	b.t.Helper()
	method, body := http.MethodGet, io.Reader(http.NoBody)
	if form != nil {
		method, body = http.MethodPost, strings.NewReader(form.Encode())
	}
	r, err := http.NewRequestWithContext(b.t.Context(), method, b.d.url+path, body)
	if err != nil {
		b.t.Fatal(err)
	}
	r.Header.Set("Accept", "text/html")
	if form != nil {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	if b.token != "" {
		r.AddCookie(&http.Cookie{Name: "__Host-session", Value: b.token})
	}
	resp, err := b.client.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	return resp, string(text)
}

var (
	addresses = regexp.MustCompile(`href="([^"#]+)`)
	planField = regexp.MustCompile(`name="plan" value="([^"]*)"`)
)

// plan opens the page of an operation and returns its initial form values.
func (b *browser) plan(path string) url.Values {
	b.t.Helper()
	_, text := b.open(path, nil)
	found := planField.FindStringSubmatch(text)
	if found == nil {
		b.t.Fatalf("%s has no form: %s", path, text)
	}
	return url.Values{"plan": {found[1]}}
}

// signIn submits the login form, retrying while unauthenticated requests are rate limited.
func (b *browser) signIn(form url.Values) (*http.Response, string) {
	b.t.Helper()
	for {
		resp, text := b.open("/console/sign-in", form)
		if resp.StatusCode != http.StatusTooManyRequests {
			return resp, text
		}
		time.Sleep(time.Second)
	}
}

// TestConsoleLifeActs checks that rare cluster operations are not offered when they do not apply, and submits them where there is nothing to do.
func TestConsoleLifeActs(t *testing.T) {
	testenv.Slow(t)
	port := freePorts(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed", "--listen", fmt.Sprint("127.0.0.1:", port), "--cluster", fmt.Sprint("127.0.0.1:", port+1))
	b := browse(t, d, d.file("owner.token"))
	id := requestOK[wire.Cluster](d.as("owner.token"), http.MethodGet, "/api/v1/cluster", nil).Members[0].ID
	if _, text := b.open("/console/do/remove-node/"+id, nil); !strings.Contains(text, "cryptoserve cluster remove "+id) {
		t.Errorf("the displayed command does not identify the node by its ID: %s", text)
	}
	for _, c := range []struct {
		page, act string
		form      url.Values
		says      string
	}{
		{"/console/nodes/" + id, "upgrade-node/" + id, url.Values{}, "was not restarted"},
		{"/console/master-keys", "restart-node/" + id, url.Values{}, "No other node can take over"},
		{"/console/master-keys", "retire-master-key/", url.Values{"generation": {"1"}}, "generation 1 cannot be retired"},
		{"/console/master-keys", "reseal-master-key/1", url.Values{"confirm": {"1"}}, `alert bad`},
		{"/console/nodes", "contain-recovery/", url.Values{"who": {"nobody-we-know"}}, `alert bad`},
	} {
		act := "/console/do/" + c.act
		if _, text := b.open(c.page, nil); !strings.Contains(text, `href="/console/do/`) || strings.Contains(text, `href="`+act+`"`) {
			t.Errorf("%s offers %s, or no operation at all", c.page, c.act)
		}
		form := b.plan(act)
		maps.Copy(form, c.form)
		resp, text := b.open(act, form)
		if planned := planField.FindStringSubmatch(text); planned != nil && planned[1] != form.Get("plan") { // the page shows an updated plan
			form.Set("plan", planned[1])
			resp, text = b.open(act, form)
		}
		if resp.StatusCode == http.StatusSeeOther {
			resp, text = b.open(resp.Header.Get("Location"), nil)
		}
		if !strings.Contains(text, c.says) {
			t.Errorf("%s: %s, want %q: %s", c.act, resp.Status, c.says, text)
		}
	}
}

const hostile = `<script>alert(1)</script>'"&{{.}}=cmd()`

// TestConsoleEveryPage follows every console link as each role. No link may lead to a page that the role cannot access,
// and user input must always be escaped. It does not run in parallel, because password hashing times out on a busy host.
func TestConsoleEveryPage(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	owner := d.as("owner.token")
	postCreated[wire.Context](owner, "/api/v1/contexts", wire.CreateContextRequest{Name: "hostile", Description: hostile})
	postCreated[wire.IssuedApplication](owner, "/api/v1/applications", wire.CreateApplicationRequest{Name: "hostile", Team: "red", Description: hostile})
	postCreated[wire.Policy](owner, "/api/v1/policies", wire.CreatePolicyRequest{Name: "hostile", PolicySpec: wire.PolicySpec{
		Description: hostile, Expression: "true", Enforcement: "none", Message: hostile,
	}})
	shown := false
	for i, roles := range [][]string{{"owner", "operator", "auditor"}, {"viewer"}, {"developer"}, {"admin"}, {"operator"}, {"auditor"}, {"backup"}} {
		token := d.file("owner.token")
		if i > 0 {
			token = acceptInvitation(t, d, postCreated[wire.InvitationResponse](owner, "/api/v1/invitations", wire.CreateInvitationRequest{Roles: roles}).Code, "browses-"+roles[0])
		}
		b := browse(t, d, token)
		queue, seen := []string{"/console/", "/console/search?q=h", "/device"}, map[string]bool{}
		for len(queue) > 0 {
			path := queue[0]
			queue = queue[1:]
			// Every page view creates audit records, and every record has its own page, so visit only a few.
			kind, _, _ := strings.Cut(path, "?")
			if seen[path] || strings.HasPrefix(kind, "/console/audit") && seen[kind] {
				continue
			}
			seen[path], seen[kind] = true, true
			resp, text := b.open(path, nil)
			if resp.StatusCode != http.StatusOK {
				t.Errorf("%v: %s answers %s", roles, path, resp.Status)
			}
			if strings.Contains(path, "/assets/") || strings.HasPrefix(path, "/console/manual/") {
				continue
			}
			if strings.Contains(text, "<script>") || !strings.Contains(resp.Header.Get("Content-Security-Policy"), "default-src 'none'") {
				t.Errorf("%v: %s lets others write into the page, or load into it", roles, path)
			}
			shown = shown || strings.Contains(text, "&lt;script&gt;")
			for _, link := range addresses.FindAllStringSubmatch(text, -1) {
				if to := html.UnescapeString(link[1]); strings.HasPrefix(to, "/console") {
					queue = append(queue, to)
				}
			}
		}
		if len(seen) < 8 {
			t.Errorf("%v: only %d pages were found", roles, len(seen))
		}
	}
	if !shown {
		t.Error("the hostile texts were nowhere to be seen")
	}
}

// TestConsoleActs performs operations through the console without JavaScript.
func TestConsoleActs(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	b := browse(t, d, d.file("owner.token"))

	made := b.plan("/console/do/create-context/")
	made.Set("name", "invoices")
	made.Set("days", "30")
	resp, text := b.open("/console/do/create-context/", made)
	if resp.StatusCode != http.StatusSeeOther || resp.Header.Get("Location") != "/console/contexts/invoices" {
		t.Fatalf("make a context: %s %s %s", resp.Status, resp.Header, text)
	}
	for _, visit := range []struct {
		path   string
		notice bool
	}{{"/console/contexts", false}, {"/console/contexts/invoices", true}, {"/console/contexts/invoices", false}} {
		if _, text := b.open(visit.path, nil); strings.Contains(text, `class="alert good"`) != visit.notice {
			t.Errorf("%s: notice shown = %t, want it once, on the context's page", visit.path, !visit.notice)
		}
	}
	made.Set("plan", b.plan("/console/do/create-context/").Get("plan"))
	if resp, text = b.open("/console/do/create-context/", made); resp.StatusCode != http.StatusOK || !strings.Contains(text, `value="invoices"`) {
		t.Errorf("the same name again: %s, want the form with what was typed: %s", resp.Status, text)
	}
	versions := func() int {
		return len(requestOK[wire.ContextDetail](d.as("owner.token"), http.MethodGet, "/api/v1/contexts/invoices", nil).Versions)
	}

	rotate := b.plan("/console/do/rotate-context/invoices")
	if resp, _ := b.open("/console/do/rotate-context/invoices", rotate, "Sec-Fetch-Site", "cross-site"); resp.StatusCode != http.StatusForbidden || versions() != 1 {
		t.Errorf("a form of another site: %s, %d versions", resp.Status, versions())
	}
	if resp, _ := b.open("/console/do/rotate-context/invoices", rotate); resp.StatusCode != http.StatusSeeOther || versions() != 2 {
		t.Errorf("rotate: %s, %d versions", resp.Status, versions())
	}
	// Make the displayed plan stale before the form is submitted.
	rotate = b.plan("/console/do/rotate-context/invoices")
	postCreated[wire.IssuedApplication](d.as("owner.token"), "/api/v1/applications", wire.CreateApplicationRequest{
		Name: "till", Grants: []wire.Grant{{Context: "invoices", Encrypt: true}},
	})
	if _, text := b.open("/console/do/rotate-context/invoices", rotate); !strings.Contains(text, "No changes were made") || versions() != 2 {
		t.Errorf("a page that went stale rotated: %d versions", versions())
	}

	till := postCreated[wire.IssuedApplication](d.as("owner.token"), "/api/v1/applications", wire.CreateApplicationRequest{Name: "ci"}).Application.ID
	grant := b.plan("/console/do/grant/" + till)
	grant.Set("context", "ci-*")
	grant["may"] = []string{"encrypt", "manage"}
	b.open("/console/do/grant/"+till, grant)
	if _, text := b.open("/console/applications/"+till, nil); !strings.Contains(text, "may create 100 keys") {
		t.Errorf("the prefix grant is not shown: %s", text)
	}
	revoke := "/console/do/revoke-grant/" + url.PathEscape(till+"/ci-*")
	b.open(revoke, b.plan(revoke))
	if _, text := b.open("/console/applications/"+till, nil); strings.Contains(text, "may create 100 keys") {
		t.Errorf("the prefix grant was not revoked: %s", text)
	}

	// Another user changes the resource before the form is submitted.
	change := b.plan("/console/do/change-context/invoices")
	change.Set("description", "what the colleague wrote")
	if resp, _ := b.open("/console/do/change-context/invoices", change); resp.StatusCode != http.StatusSeeOther {
		t.Errorf("change a context: %s", resp.Status)
	}
	change.Set("description", "what is older")
	if _, text := b.open("/console/do/change-context/invoices", change); !strings.Contains(text, "No changes were made") || !strings.Contains(text, "what the colleague wrote") {
		t.Errorf("an old form undoes a change: %s", text)
	}

	remove := b.plan("/console/do/delete-context/invoices")
	remove.Set("confirm", "invoice")
	if _, text := b.open("/console/do/delete-context/invoices", remove); !strings.Contains(text, "No changes were made") || versions() != 2 {
		t.Error("a context was deleted without its name")
	}

	issued := b.plan("/console/do/create-application/")
	issued.Set("name", "shop")
	resp, text = b.open("/console/do/create-application/", issued)
	if resp.Header.Get("Cache-Control") != "no-store" || !strings.Contains(text, "private_key") {
		t.Errorf("a token is kept by the browser, or not shown: %s", resp.Header)
	}
	appID := regexp.MustCompile(`app_shop_[0-9a-f]{16}`).FindString(text)
	if text, _ = b.submit("/console/do/issue-opaque-token/"+appID, "approle", "on"); !strings.Contains(text, "cs_secretid_") {
		t.Error("the secret ID is not shown")
	}
	_, text = b.open("/console/applications/"+appID, nil)
	tokenID := regexp.MustCompile(`token_[0-9a-f]{16}`).FindString(text)
	if _, rejection := b.submit("/console/do/revoke-opaque-token/" + appID + "/" + tokenID); rejection != "" {
		t.Errorf("revoke token %q: %s", tokenID, rejection)
	}

	b.certifyKey(d.as("owner.token"), appID)
	b.editClusterSettings(d.as("owner.token"))
	b.useSettingsForms(d.as("owner.token"))
}

// editClusterSettings previews, saves and removes a setting, and previews the adoption of the node's own settings.
func (b *browser) editClusterSettings(owner *caller) {
	const edit = "/console/do/change-cluster-settings/"
	current := func() wire.ClusterSettings {
		return requestOK[wire.ClusterSettings](owner, http.MethodGet, "/api/v1/cluster/settings", nil)
	}
	for _, c := range []struct {
		settings, preview, says string
		stored                  bool
	}{
		{"limits:\r\n  stream: 300", "", "line 2: limits.stream: is not a cluster setting", false},
		{"limits.streams: 300", "yes", "256 (default) → 300", false},
		{"limits.streams: 300", "", "Applied as revision", true},
		{"", "", "Applied as revision", false},
	} {
		text, _ := b.submit(edit, "settings", c.settings, "preview", c.preview)
		if _, stored := current().Values["limits.streams"]; !strings.Contains(text, c.says) || stored != c.stored {
			b.t.Errorf("%q: stored = %t, want %t and %q: %s", c.settings, stored, c.stored, c.says, text)
		}
	}
	text, _ := b.submit("/console/do/adopt-cluster-settings/"+current().Nodes[0].ID, "preview", "yes")
	if !strings.Contains(text, "The change is valid") && !strings.Contains(text, "Nothing to change") {
		b.t.Errorf("adopt: %s", text)
	}
}

// TestConsoleSignIn checks login and logout, and that a crafted URL cannot redirect the user to another site.
func TestConsoleSignIn(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	acceptInvitation(t, d, postCreated[wire.InvitationResponse](d.as("owner.token"), "/api/v1/invitations", wire.CreateInvitationRequest{Roles: []string{"viewer"}}).Code, "ann")
	b := browse(t, d, "")
	resp, _ := b.open("/console/keys?find=a", nil)
	if to := resp.Header.Get("Location"); resp.StatusCode != http.StatusSeeOther || to != "/console/sign-in?next=%2Fconsole%2Fkeys%3Ffind%3Da" {
		t.Fatalf("a stranger is sent to %q: %s", to, resp.Status)
	}
	form := url.Values{"username": {"ann"}, "password": {"wrong horse battery"}, "next": {"/console/keys?find=a"}}
	if resp, text := b.signIn(form); resp.StatusCode != http.StatusUnauthorized || strings.Contains(text, "wrong horse") || len(resp.Cookies()) > 0 {
		t.Errorf("a wrong password: %s %s", resp.Status, text)
	}
	form.Set("password", "correct horse battery")
	resp, _ = b.signIn(form)
	cookies := resp.Cookies()
	if resp.Header.Get("Location") != "/console/keys?find=a" || len(cookies) != 1 || !cookies[0].HttpOnly || !cookies[0].Secure {
		t.Fatalf("sign in: %s %v", resp.Status, cookies)
	}
	for _, elsewhere := range []string{"https://evil.example/console/", "//evil.example", "/console//evil.example", `/console/\evil.example`, "/api/v1/keys", "javascript:alert(1)"} {
		form.Set("next", elsewhere)
		if resp, _ := b.signIn(form); resp.Header.Get("Location") != "/console/" {
			t.Errorf("%q leads to %q", elsewhere, resp.Header.Get("Location"))
		}
	}
	b.token = cookies[0].Value
	if resp, _ := b.open("/console/", nil); resp.StatusCode != http.StatusOK {
		t.Errorf("after the sign-in: %s", resp.Status)
	}
	if resp, _ := b.open("/console/sign-out", url.Values{}); !slices.ContainsFunc(resp.Cookies(), func(c *http.Cookie) bool { return c.MaxAge < 0 }) {
		t.Errorf("the cookie stays after the sign-out: %v", resp.Cookies())
	}
	if resp, _ := b.open("/console/", nil); resp.StatusCode != http.StatusSeeOther {
		t.Errorf("the session is good after the sign-out: %s", resp.Status)
	}
}

// TestConsoleCallsToCopy runs the example commands from the console's API pages verbatim.
func TestConsoleCallsToCopy(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	b := browse(t, d, d.file("owner.token"))
	line := regexp.MustCompile(`(?s)<code>(curl .*?)</code>`)
	for call, want := range map[string]string{"encrypt": `"ciphertext"`, "listContexts": `"user-pii"`, "whoAmI": `"roles"`} {
		_, text := b.open("/console/api/"+call, nil)
		found := line.FindStringSubmatch(text)
		if found == nil {
			t.Errorf("%s has no line to copy: %s", call, text)
			continue
		}
		b.expectOnPage("/console/api/"+call, "\nAuthorization: Bearer $TOKEN\nEOF", true)
		token := "owner.token"
		if call == "encrypt" {
			token = "app.token"
		}
		c := exec.Command("sh", "-c", html.UnescapeString(found[1]))
		c.Dir, c.Env = d.dir, append(os.Environ(), "TOKEN="+d.file(token))
		out, err := c.CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s\ngot %v, %q, want success and output containing %q", found[1], err, out, want)
		}
	}
}

// TestConsoleAuditFilters checks the audit log page against real records.
func TestConsoleAuditFilters(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"))
	b := browse(t, d, d.file("owner.token"))
	postCreated[wire.Context](d.as("owner.token"), "/api/v1/contexts", wire.CreateContextRequest{Name: "invoices"})
	b.open("/console/contexts", nil)

	for _, c := range []struct {
		query string
		want  [2]bool // whether context.create and context.list are listed
	}{
		{"?reads=yes", [2]bool{true, true}}, // first, because the reads of later pages push the creation off this one
		{"", [2]bool{true, false}},
		{"?range=1h", [2]bool{true, false}},
		{"?action=context.list", [2]bool{false, true}},
		{"?result=denied", [2]bool{false, false}},
		{"?to=2001-01-01T00:00:00Z", [2]bool{false, false}},
		{"?from=2001-01-01T00:00:00%2B05:30", [2]bool{true, false}},
		{"?from=2001-01-01", [2]bool{true, false}},
	} {
		resp, text := b.open("/console/audit"+c.query, nil)
		got := [2]bool{strings.Contains(text, `">context.create<`), strings.Contains(text, `">context.list<`)}
		if resp.StatusCode != http.StatusOK || got != c.want {
			t.Errorf("%q: %s, create and list shown = %v, want %v", c.query, resp.Status, got, c.want)
		}
	}

	if _, text := b.open("/console/audit", nil); !regexp.MustCompile(`data-seconds>[\d-]+ \d\d:\d\d:\d\d UTC<`).MatchString(text) {
		t.Errorf("times lack seconds or a time zone: %s", text)
	}
	_, starts := b.open("/console/audit?action=context.create&result=started", nil)
	if !strings.Contains(starts, ">started</span>") {
		t.Errorf("a search for starts shows none: %s", starts)
	}
	if resp, text := b.open("/console/audit?from=yesterday", nil); resp.StatusCode != http.StatusBadRequest || !strings.Contains(text, `value="yesterday"`) {
		t.Errorf("invalid time: %s, want status 400 and the form: %s", resp.Status, text)
	}
}

// TestConsoleSealed checks that a sealed node serves HTML on console URLs and JSON on API routes.
func TestConsoleSealed(t *testing.T) {
	testenv.Slow(t)
	f := newFreshHost(t)
	d, lines := f.serve("unprovisioned")
	record := f.init()
	f.awaitState(d, lines, "ready")
	f.requireSignIn(&record, 0)
	if out, code := f.run("", "seal", "--yes"); code != 0 {
		t.Fatalf("seal exited with %d:\n%s", code, out)
	}
	f.awaitState(d, lines, "sealed")
	var access wire.SetupAccess
	roots := x509.NewCertPool()
	if err := json.Unmarshal([]byte(d.file("setup.json")), &access); err != nil || !roots.AppendCertsFromPEM([]byte(access.Certificate)) {
		t.Fatalf("setup.json has no certificate: %v", err)
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	t.Cleanup(transport.CloseIdleConnections)
	b := &browser{t: t, d: d, client: &http.Client{Transport: transport}}

	const page, problem, unavailable = "text/html", "application/problem+json", http.StatusServiceUnavailable
	for _, c := range []struct {
		path, accept        string
		status              int
		mediaType, contains string
	}{
		{"/", page, unavailable, page, "cryptoserve unseal"},
		{"/console/nodes", page, unavailable, page, "cryptoserve unseal"},
		{"/device", page, unavailable, page, "cryptoserve unseal"},
		{"/console/assets/console.css", "*/*", http.StatusOK, "text/css", ".alert"},
		{"/console/manual/runbooks/quorum-loss", page, http.StatusOK, page, "quorum"},
		{"/", "*/*", unavailable, problem, `"sealed"`},
		{"/api/v1/contexts", page, unavailable, problem, `"sealed"`},
		{"/health/state", page, http.StatusOK, "application/json", `"sealed"`},
	} {
		resp, text := b.open(c.path, nil, "Accept", c.accept)
		if got := resp.Header.Get("Content-Type"); resp.StatusCode != c.status || !strings.HasPrefix(got, c.mediaType) || !strings.Contains(text, c.contains) {
			t.Errorf("got %s, %s, want %+v: %s", resp.Status, got, c, text)
		}
	}

	const wrongPIN = "wrong-pin-1234"
	for _, c := range []struct {
		code, pin, site string
		status          int
	}{
		{"", "", "same-origin", http.StatusBadRequest},
		{"wrong-code-1234", wrongPIN, "same-origin", http.StatusUnauthorized},
		{access.Code, "", "cross-site", http.StatusForbidden},
		{access.Code, " " + wrongPIN, "same-origin", http.StatusBadRequest},
		{access.Code, wrongPIN, "same-origin", http.StatusForbidden},
		{access.Code, "", "same-origin", http.StatusOK},
	} {
		resp, text := b.open("/console/unseal", url.Values{"code": {c.code}, "pin": {c.pin}}, "Sec-Fetch-Site", c.site)
		if resp.StatusCode != c.status || strings.Contains(text, access.Code) || strings.Contains(text, "-1234") {
			t.Errorf("%s form: got %s, want %d and no secret: %s", c.site, resp.Status, c.status, text)
		}
	}
	f.awaitState(d, lines, "ready")
}

var (
	inputs    = regexp.MustCompile(`<input [^>]*name="([^"]+)"[^>]* value="([^"]*)"([^>]*)>`)
	selects   = regexp.MustCompile(`(?s)<select [^>]*name="([^"]+)"(.*?)</select>`)
	options   = regexp.MustCompile(`<option value="([^"]*)"( selected)?`)
	textareas = regexp.MustCompile(`(?s)<textarea [^>]*name="([^"]+)"[^>]*>\n(.*?)</textarea>`)
	failures  = regexp.MustCompile(`<div class="alert (bad|warn)".*?</div>`)
)

// submit opens a form and submits it as a browser would. changes holds pairs of field name and value; all other fields
// keep their defaults. submit returns the response body, and the error or warning if the form was rejected.
func (b *browser) submit(path string, changes ...string) (text, rejection string) {
	b.t.Helper()
	resp, text := b.open(path, b.fill(path, changes...))
	if resp.StatusCode >= http.StatusBadRequest || planField.MatchString(text) {
		rejection = resp.Status + " " + failures.FindString(text)
	}
	return text, rejection
}

// fill opens a form and returns what submit would send.
func (b *browser) fill(path string, changes ...string) url.Values {
	b.t.Helper()
	_, text := b.open(path, nil)
	_, text, _ = strings.Cut(text, "<main")
	text, _, _ = strings.Cut(text, "</main>")
	form := url.Values{}
	for _, m := range inputs.FindAllStringSubmatch(text, -1) {
		if !strings.Contains(m[0], `type="checkbox"`) && !strings.Contains(m[0], `type="radio"`) || strings.Contains(m[3], "checked") {
			form.Add(m[1], html.UnescapeString(m[2]))
		} else {
			form[m[1]] = append([]string{}, form[m[1]]...) // the field exists but is not submitted
		}
	}
	for _, m := range selects.FindAllStringSubmatch(text, -1) {
		for i, option := range options.FindAllStringSubmatch(m[2], -1) {
			if i == 0 || option[2] != "" {
				form.Set(m[1], html.UnescapeString(option[1]))
			}
		}
	}
	for _, m := range textareas.FindAllStringSubmatch(text, -1) {
		form.Set(m[1], html.UnescapeString(m[2]))
	}
	for i := 0; i < len(changes); i += 2 {
		if !form.Has(changes[i]) {
			b.t.Errorf("%s has no field %q: %v", path, changes[i], form)
		}
		form.Set(changes[i], changes[i+1])
	}
	return form
}

// TestConsoleFormDefaults submits forms with their default values. It fills in only required fields that have no default.
func TestConsoleFormDefaults(t *testing.T) {
	testenv.Slow(t)
	port := freePorts(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed", "--listen", fmt.Sprint("127.0.0.1:", port), "--cluster", fmt.Sprint("127.0.0.1:", port+1))
	b := browse(t, d, d.file("owner.token"))
	for _, c := range [][]string{
		{"create-backup/"},
		{"change-settings/"},
		{"invite-node/"},
		{"invite-user/", "roles", "viewer"},
		{"create-service-user/", "name", "deploy", "roles", "viewer"},
		{"create-tenant/", "name", "sales"},
		{"explain-context/"},
		{"create-context/", "name", "invoices"},
		{"change-context/invoices"},
		{"create-key/", "name", "bills", "context", "invoices"},
		{"create-application/", "name", "till"},
		{"create-policy/", "name", "open", "expression", "true"},
		{"change-policy/open"},
		{"test-policy/", "context", "invoices"},
		{"replay-policy/", "expression", "true"},
		{"rotate-ca/"},
		{"rotate-master-key/", "force", "on"},
		{"backup-schedule/"},
	} {
		if _, rejection := b.submit("/console/do/"+c[0], c[1:]...); rejection != "" {
			t.Errorf("%s: got rejection %q, want success", c[0], rejection)
		}
	}
}

// TestConsoleForcedRestore checks that a restore that would undo later writes requires the force checkbox.
func TestConsoleForcedRestore(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	owner, b := d.as("owner.token"), browse(t, d, d.file("owner.token"))
	postCreated[wire.Context](owner, "/api/v1/contexts", wire.CreateContextRequest{Name: "invoices", Description: "before the backup"})
	if _, rejection := b.submit("/console/do/create-backup/"); rejection != "" {
		t.Fatalf("create-backup: got rejection %q, want success", rejection)
	}
	if _, rejection := b.submit("/console/do/change-context/invoices", "description", "after the backup"); rejection != "" {
		t.Fatalf("change-context: got rejection %q, want success", rejection)
	}
	_, text := b.open("/console/backups", nil)
	restore := regexp.MustCompile(`/console/do/restore-backup/[^"]+`).FindString(text)
	fields := []string{"reason", "undo a mistake", "confirm", filepath.Base(restore)}
	restored := func() bool {
		_, text := b.open("/console/contexts/invoices", nil)
		return strings.Contains(text, "before the backup")
	}
	rehearse := strings.Replace(restore, "restore-", "rehearse-", 1)
	if plan, _ := b.submit(rehearse, "force", "yes"); !strings.Contains(plan, "description: after the backup -") {
		t.Errorf("the rehearsal does not show the old and new description:\n%s", plan)
	}
	if _, rejection := b.submit(restore, fields...); !strings.Contains(rejection, "force the restore") || restored() {
		t.Fatalf("without force: rejection %q, restored = %t", rejection, restored())
	}
	if _, rejection := b.submit(restore, append(fields, "force", "yes")...); rejection != "" || !restored() {
		t.Errorf("with force: rejection %q, restored = %t", rejection, restored())
	}
}
