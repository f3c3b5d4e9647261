package server_test

import (
	"encoding/json"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/api/server/auth"
	"cryptoserve/api/server/signin"
	"cryptoserve/api/server/signin/signintest"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

const loginBody = `{"tenant":"default","username":"alice","password":"` + userPassword + `"}`

// withSessionCookie authenticates a request with a session cookie instead of a bearer token.
func withSessionCookie(token string) func(*http.Request) {
	return func(r *http.Request) {
		r.Header.Del("Authorization")
		r.Header.Set("Cookie", "__Host-session="+token)
	}
}

func anonymously(r *http.Request) { r.Header.Del("Authorization") }

// sessionCookieOf returns the session cookie set by a response.
func sessionCookieOf(t *testing.T, a response) *http.Cookie {
	t.Helper()
	for _, c := range a.Cookies() {
		if c.Name == "__Host-session" {
			return c
		}
	}
	t.Fatalf("no session cookie: %v", a.Header)
	return nil
}

// TestLoginMakesANewSession checks that login always issues a new token, which prevents session fixation.
func TestLoginMakesANewSession(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	f := newFixture(t)
	planted, _ := auth.NewSessionToken()
	seen := map[string]bool{planted: true}
	for range 3 {
		f.Clock.Advance(time.Minute) // logins are throttled
		a := f.do(t, "POST", "/api/v1/auth/login", loginBody, withSessionCookie(planted))
		var s wire.SessionResponse
		if err := json.Unmarshal(a.body, &s); err != nil || a.StatusCode != 200 {
			t.Fatalf("got %s: %s, want 200 with a JSON body", a.Status, a.body)
		}
		c := sessionCookieOf(t, a)
		hash, ok := auth.HashSession(s.Token)
		if seen[s.Token] || !ok || f.State.View().Session(hash) == nil || c.Value != s.Token {
			t.Errorf("the token is not new, or not the cookie's")
		}
		seen[s.Token] = true
		if !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteLaxMode || c.Path != "/" || c.Domain != "" {
			t.Errorf("the cookie is %s", strings.Replace(c.String(), s.Token, "TOKEN", 1))
		}
		if s.User.ID != alice || s.ExpiresAt != f.Clock.Now().Add(usecase.SessionLifetime).UTC().Format(time.RFC3339) {
			t.Errorf("answered %+v of %s", s.User, s.ExpiresAt)
		}
	}
	resp := f.do(t, "POST", "/api/v1/auth/login", strings.Replace(loginBody, "default", "other", 1))
	if resp.StatusCode != 401 {
		t.Errorf("in another tenant: %s", resp.Status)
	}
	if strings.Contains(f.log.String(), "pässword") {
		t.Error("the password is in the log")
	}
}

// TestCookie checks that the session cookie authenticates only same-site requests without an Authorization header.
func TestCookie(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	token, initial := sessionToken(alice), f.State.Snapshot()
	both := func(list ...func(*http.Request)) func(*http.Request) {
		return func(r *http.Request) {
			for _, edit := range list {
				edit(r)
			}
		}
	}
	b := withSessionCookie(token)
	other, _ := auth.NewSessionToken()
	const read, write = "/api/v1/session", carolPath + "/disable"
	for name, tt := range map[string]struct {
		method, path string
		edit         func(*http.Request)
		status       int
	}{
		"read":                         {"GET", read, b, 200},
		"read for another site's page": {"GET", read, both(b, withHeader("Sec-Fetch-Site", "cross-site")), 200},
		"write":                        {"POST", write, b, 200},
		"write for this site's page": {
			"POST", write, both(b, withHeader("Sec-Fetch-Site", "same-origin"), withHeader("Origin", f.url)), 200,
		},
		"write for another site's page": {
			"POST", write, both(b, withHeader("Sec-Fetch-Site", "cross-site"),
				withHeader("Origin", "https://evil.example.org")), 403,
		},
		"write for a page of a neighbour": {"POST", write, both(b, withHeader("Sec-Fetch-Site", "same-site")), 403},
		"write with another origin": {
			"POST", write, both(b, withHeader("Origin", "https://evil.example.org")), 403,
		},
		"write with the origin null": {"POST", write, both(b, withHeader("Origin", "null")), 403},
		"delete for another site's page": {
			"DELETE", carolPath, both(b, withHeader("Sec-Fetch-Site", "cross-site")), 403,
		},
		"put for another site's page": {
			"PUT", "/api/v1/account/password", both(b, withHeader("Sec-Fetch-Site", "cross-site")), 403,
		},
		"with a token, from anywhere": {
			"POST", write, both(withHeader("Authorization", "Bearer "+token),
				withHeader("Origin", "https://evil.example.org")), 200,
		},
		"unknown session":                {"GET", read, withSessionCookie(other), 401},
		"two cookies":                    {"GET", read, withSessionCookie(token + "; __Host-session=" + other), 401},
		"an access token as a cookie":    {"GET", read, withSessionCookie(f.token), 401},
		"another cookie":                 {"GET", read, func(r *http.Request) { r.Header.Del("Authorization"); r.Header.Set("Cookie", "session="+token) }, 401},
		"a bad header beside the cookie": {"GET", read, both(b, withHeader("Authorization", "Bearer x")), 401},
	} {
		t.Run(name, func(t *testing.T) {
			defer f.State.Rollback(initial)
			before := f.performed()
			a := f.do(t, tt.method, tt.path, "", tt.edit)
			if a.StatusCode != tt.status || (f.performed() != before) != (tt.status == 200) {
				t.Fatalf("got %s: %s, want %d, with the operation performed only on 200", a.Status, a.body, tt.status)
			}
			if tt.status == 403 {
				if r := f.Audit.Last(t); r.Code != "forbidden" || r.Subject != alice {
					t.Errorf("recorded %+v", r)
				}
			}
		})
	}
	a := f.do(t, "POST", "/api/v1/auth/logout", "", b)
	if c := sessionCookieOf(t, a); c.MaxAge >= 0 || c.Value != "" {
		t.Errorf("logout leaves the cookie %s", c.Name)
	}
}

// TestLoginOfAnotherSite checks that cross-site login requests are rejected (login CSRF).
func TestLoginOfAnotherSite(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	code, _ := auth.NewInviteCode()
	for path, body := range map[string]string{
		"/api/v1/auth/login": loginBody, "/api/v1/auth/invitations/accept": `{"code":"` + code + `","name":"n","password":"p"}`,
	} {
		a := f.do(t, "POST", path, body, anonymously, func(r *http.Request) {
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			r.Header.Set("Sec-Fetch-Site", "cross-site")
		})
		if a.StatusCode != http.StatusForbidden || a.Header.Get("Set-Cookie") != "" {
			t.Errorf("%s: got %s, %v, want 403 and no cookie", path, a.Status, a.Header["Set-Cookie"])
		}
	}
}

// TestRetryAfter checks that Retry-After is rounded up and that a throttled login has no audit record of its own.
func TestRetryAfter(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for wait, want := range map[time.Duration]string{
		0: "1", time.Millisecond: "1", time.Second: "1", time.Second + 1: "2", 1500 * time.Millisecond: "2",
		90 * time.Second: "90", 5*time.Minute - 1: "300",
	} {
		f.Clock.Advance(time.Minute) // logins are throttled
		f.State.FailWrites(&fault.Error{Kind: fault.RateLimited, Op: "test", Detail: "d", RetryAfter: wait})
		a := f.do(t, "POST", "/api/v1/auth/login", loginBody, anonymously)
		if a.StatusCode != 429 || a.Header.Get("Retry-After") != want || a.problem(t).Code != "rate-limited" {
			t.Errorf("%v: %s, Retry-After %q", wait, a.Status, a.Header.Get("Retry-After"))
		}
	}
	f.State.FailWrites(nil)
	f.exhaustLogins("alice")
	before := len(f.Audit.Records())
	a := f.do(t, "POST", "/api/v1/auth/login", loginBody, anonymously)
	if n := len(f.Audit.Records()) - before; a.StatusCode != 429 || a.Header.Get("Audit-Receipt") != "" || n != 0 {
		t.Errorf("%s, receipt %q, %d refusals recorded", a.Status, a.Header.Get("Audit-Receipt"), n)
	}
}

// exhaustLogins fails to log in until the rate limit applies. It returns the number of attempts.
func (f *fixture) exhaustLogins(user string) uint64 {
	f.tb.Helper()
	for attempts := range uint64(100) {
		if f.run(login(user, "wrong")).StatusCode == http.StatusTooManyRequests {
			return attempts + 1
		}
	}
	f.tb.Fatal("logins are not limited")
	return 0
}

// TestDeviceProblems checks the error code for each stage of a device login.
func TestDeviceProblems(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	poll := func(code string, status int, retry string) {
		t.Helper()
		a := f.run(redeemDevice, anonymously)
		if a.StatusCode != status || a.problem(t).Code != code || a.Header.Get("Retry-After") != retry {
			t.Errorf("%s: got %s: %s, want %d with that code and Retry-After %q", code, a.Status, a.body, status, retry)
		}
	}
	d := decodeResponse[wire.DeviceResponse](t, f.run(createDevice, anonymously), http.StatusOK)
	hash, _ := auth.HashDevice(d.DeviceCode)
	stored := f.State.View().Device(hash)
	if stored == nil || stored.UserCode != d.UserCode || d.Interval != 5 || d.ExpiresIn != 600 ||
		d.VerificationURI != f.url+"/device" {
		t.Errorf("answered %s until %d at %s", d.UserCode, d.ExpiresIn, d.VerificationURI)
	}
	poll("authorization-pending", 400, "")
	poll("authorization-pending", 400, "")
	poll("slow-down", 429, "5")
	f.Clock.Advance(users.DeviceLifetime)
	poll("expired", 400, "")
	f.vars[".device_code"] = "cs_device_x"
	poll("expired", 400, "")

	f.mustRun(createDevice, denyDevice)
	poll("access-denied", 403, "")

	f.Clock.Advance(time.Minute) // decisions are throttled
	f.mustRun(createDevice, approveDevice)
	if a := f.run(redeemDevice, anonymously); a.StatusCode != 200 || len(a.Cookies()) != 0 {
		t.Errorf("%s with cookies %v", a.Status, a.Cookies())
	}
}

// TestInvitationCodeIsShownOnce checks that an invitation code appears only in the response that creates it.
func TestInvitationCodeIsShownOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	a := f.do(t, "POST", "/api/v1/invitations", `{"email":"bob@example.org","roles":["viewer"]}`)
	var i wire.InvitationResponse
	if err := json.Unmarshal(a.body, &i); err != nil {
		t.Fatal(err)
	}
	hash, _ := auth.HashInvite(i.Code)
	if f.State.View().Invitation(hash) == nil || a.Header.Get("Location") != "/api/v1/invitations/"+i.ID {
		t.Errorf("%s: %d bytes of code", a.Status, len(i.Code))
	}
	if list := f.do(t, "GET", "/api/v1/invitations", ""); strings.Contains(string(list.body), "cs_invite_") {
		t.Error("the list shows a code")
	}
	a = f.do(t, "POST", "/api/v1/auth/invitations/accept", `{"code":"`+i.Code+`x","name":"n","password":"p"}`, anonymously)
	if a.StatusCode != 401 || strings.Contains(string(a.body)+f.log.String(), i.Code) {
		t.Errorf("%s: %d bytes", a.Status, len(a.body))
	}
	for _, bad := range []string{"?invitation=x", "?redirect=/a&redirect=/b", "?other=1", "?redirect=%zz"} {
		if a := f.do(t, "GET", "/auth/login/corp"+bad, ""); a.StatusCode != 400 {
			t.Errorf("%s: got %s, want 400", bad, a.Status)
		}
	}
}

// newGitHubFixture returns a server that uses a fake GitHub as its identity provider.
func newGitHubFixture(t *testing.T, edit ...func(*server.Config)) (*fixture, *signintest.GitHub, *http.Client) {
	t.Helper()
	g := signintest.NewGitHub(t)
	g.AddUser(signintest.GitHubUser{ID: 7, Login: "alice", Password: "x", Name: "Alice", Emails: []signintest.GitHubEmail{{Email: "a@example.org", Primary: true, Verified: true}}})
	f := newFixture(t, func(c *server.Config) {
		s, err := signin.New(signin.Config{
			Key: sensitive.New(make([]byte, signin.KeyBytes)), Loopback: true, Callback: func(p string) string { return "https://node.example.org" + server.CallbackPath + p },
			Providers: []signin.ProviderConfig{{
				Name: "hub", Preset: signin.GitHub, ClientID: g.ClientID, ClientSecret: sensitive.New([]byte(g.ClientSecret)), Tenant: "default",
				DefaultRoles: []string{"viewer"}, RootCAs: g.CA,
				GitHubEndpoints: signin.GitHubEndpoints{
					Authorize: g.URL + "/login/oauth/authorize", Token: g.URL + "/login/oauth/access_token", API: g.API,
				},
			}},
		})
		if err != nil {
			t.Fatal(err)
		}
		c.SignIn, c.Rules = s, map[string]users.ProviderRules{"hub": {ApplianceRoles: true}}
		for _, e := range edit {
			e(c)
		}
	})
	g.AllowRedirect("https://node.example.org" + server.CallbackPath + "hub")
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig.RootCAs = g.CA
	t.Cleanup(transport.CloseIdleConnections)
	return f, g, &http.Client{Transport: transport, Jar: jar}
}

// authorizeAtProvider logs in at the provider and returns the callback path, with its query, and the state cookie.
func authorizeAtProvider(t *testing.T, f *fixture, g *http.Client, query string) (path, cookie string) {
	t.Helper()
	begun := f.do(t, "GET", "/auth/login/hub"+query, "", anonymously)
	if begun.StatusCode != http.StatusFound {
		t.Fatalf("got %s: %s, want 302", begun.Status, begun.body)
	}
	back := signintest.Authorize(t, g, begun.Header.Get("Location"), "alice", "x")
	for _, c := range begun.Cookies() {
		if c.Name == signin.CookieName {
			cookie = c.Value
		}
	}
	return back.RequestURI(), cookie
}

// TestSignInAtAProvider runs a successful sign-in and then several invalid callbacks.
func TestSignInAtAProvider(t *testing.T) {
	t.Parallel()
	f, _, g := newGitHubFixture(t)
	finish := func(path, cookie string) response {
		return f.do(t, "GET", path, "", anonymously, func(r *http.Request) {
			if cookie != "" {
				r.Header.Set("Cookie", signin.CookieName+"="+cookie)
			}
		})
	}
	f.mustRun(`POST /api/v1/invitations {"email":"a@example.org","roles":["developer"]}`)
	code := f.vars[".code"]
	path, cookie := authorizeAtProvider(t, f, g, "?redirect="+url.QueryEscape("/keys?a=b")+"&invitation="+code)
	a := finish(path, cookie)
	if a.StatusCode != http.StatusSeeOther || a.Header.Get("Location") != "/keys?a=b" {
		t.Fatalf("%s to %q: %s", a.Status, a.Header.Get("Location"), a.body)
	}
	hash, _ := auth.HashSession(sessionCookieOf(t, a).Value)
	session := f.State.View().Session(hash)
	if session == nil || session.Provider != "hub" {
		t.Fatalf("the cookie is of the session %+v", session)
	}
	// The role is that of the invitation.
	if u := f.tenant().User(session.User); u.Subject != "7" || u.Email != "a@example.org" ||
		!u.Has(entity.Developer) {
		t.Errorf("the user is %+v", u)
	}
	gone := false
	for _, c := range a.Cookies() {
		gone = gone || c.Name == signin.CookieName && c.MaxAge < 0
	}
	if !gone {
		t.Error("the state's cookie stays")
	}
	refused := func(what, path, cookie, cause string) {
		t.Helper()
		reached := f.performed()
		a := finish(path, cookie)
		if a.StatusCode != http.StatusUnauthorized || f.performed() != reached ||
			strings.Contains(a.Header.Get("Set-Cookie"), "__Host-session") {
			t.Errorf("%s: got %s: %s, want 401, no session cookie and no operation performed", what, a.Status, a.body)
		}
		if r := f.Audit.Last(t); r.Action != string(rbac.FinishSignIn) || r.Cause != cause {
			t.Errorf("%s: recorded %+v", what, r)
		}
	}
	refused("replayed", path, cookie, "replay")
	path, cookie = authorizeAtProvider(t, f, g, "")
	_, foreign := authorizeAtProvider(t, f, g, "")
	refused("without the cookie", path, "", "cookie")
	refused("with the cookie of another browser", path, foreign, "state")
	refused("without the state", strings.Split(path, "?")[0]+"?code=x", cookie, "state")
	refused("at another provider", strings.Replace(path, "/hub", "/other", 1), cookie, "provider")
	if a := finish(path, cookie); a.StatusCode != http.StatusSeeOther {
		t.Errorf("the attempts before used it up: %s: %s", a.Status, a.body)
	}
	for _, elsewhere := range []string{"//evil.example.org", "https://evil.example.org/", `/\evil.example.org`, "/%2fevil.example.org/", "javascript:alert(1)", "/a\r\nb"} {
		path, cookie = authorizeAtProvider(t, f, g, "?redirect="+url.QueryEscape(elsewhere))
		if a := finish(path, cookie); a.StatusCode != http.StatusSeeOther || a.Header.Get("Location") != "/" {
			t.Errorf("%q leads to %q: %s", elsewhere, a.Header.Get("Location"), a.Status)
		}
	}
	if a := f.do(t, "GET", "/auth/login/nobody", "", anonymously); a.StatusCode != http.StatusNotFound {
		t.Errorf("an unknown provider: %s", a.Status)
	}
}

func TestFailedSignInLeadsABrowserToThePage(t *testing.T) {
	t.Parallel()
	f, _, g := newGitHubFixture(t, func(c *server.Config) {
		c.Pages = func(http.Handler) (http.Handler, error) { return http.NotFoundHandler(), nil }
	})
	for _, c := range []struct {
		path, reason string // STATE stands for the state of a new sign-in
		status       int
	}{
		{"/auth/callback/hub?state=STATE&error=access_denied&error_description=%3Cb%3E", "canceled", 401},
		{"/auth/callback/hub?state=STATE&error=server_error", "provider-unavailable", 503},
		{"/auth/callback/hub?state=other&code=x", "expired", 401},
		{"/auth/callback/other?state=STATE", "unknown-provider", 401},
		{"/auth/login/other", "unknown-provider", 404},
		{"/auth/login/hub?typo=1", "invalid", 400},
	} {
		for _, accept := range []string{"text/html,*/*;q=0.8", "application/json, text/html"} {
			f.Clock.Advance(time.Minute) // sign-ins are throttled
			path, cookie := c.path, ""
			if strings.Contains(path, "state=") {
				var callback string
				callback, cookie = authorizeAtProvider(t, f, g, "")
				u, err := url.Parse(callback)
				f.Check(err)
				path = strings.Replace(path, "STATE", u.Query().Get("state"), 1)
			}
			a := f.do(t, "GET", path, "", anonymously, withHeader("Accept", accept),
				withHeader("Cookie", signin.CookieName+"="+cookie))
			status, to := 303, "/console/sign-in?failed="+c.reason+"&request_id="+a.Header.Get("X-Request-Id")
			if strings.Contains(accept, "json") {
				status, to = c.status, ""
			}
			if a.StatusCode != status || a.Header.Get("Location") != to {
				t.Errorf("%s as %s: %s to %q, want %d to %q", c.path, accept, a.Status, a.Header.Get("Location"), status, to)
			}
		}
	}
}

// TestWithoutProviders checks the sign-in routes of a node with no identity providers.
func TestWithoutProviders(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *server.Config) { c.SignIn, c.Passkeys = nil, nil })
	if a := f.do(t, "GET", "/api/v1/auth/providers", "", anonymously); string(a.body) != `{"providers":[]}` {
		t.Errorf("got %s, want an empty provider list", a.body)
	}
	for path, status := range map[string]int{"/auth/login/x": 404, "/auth/callback/x?code=a": 401} {
		if a := f.do(t, "GET", path, "", anonymously); a.StatusCode != status {
			t.Errorf("%s: got %s, want %d", path, a.Status, status)
		}
	}
}
