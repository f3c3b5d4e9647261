package console

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
)

// A notice reports the result of an operation on the page to which its form redirects. It travels in a cookie, so a
// link cannot forge it, a reload does not repeat it, and any node can show it.

const (
	noticeCookie = "__Host-notice"
	// noticeSeconds outlasts a redirect to a slow page.
	noticeSeconds = 60
	// maxNoticeRunes keeps the cookie below the 4 KiB that browsers accept.
	maxNoticeRunes = 400
)

// notice is the result of an operation. Build its text from the node's response, not from the form.
type notice struct {
	Level string // of an alert
	Text  string
}

// alert returns nil for an operation whose sections are its whole result.
func (n notice) alert() *alert {
	if n.Text == "" {
		return nil
	}
	return &alert{Level: n.Level, Lines: []string{n.Text}}
}

// outcomeKind says what became of an operation, however its notice looks.
type outcomeKind int

const (
	kindDone      outcomeKind = iota
	kindNotDone               // processed, but without effect so far
	kindRequested             // stored for a second operator
)

// done returns the outcome of an operation that has taken effect.
func done(format string, args ...any) outcome {
	return outcome{notice: notice{"good", fmt.Sprintf(format, args...)}}
}

// notDone returns the outcome of an operation that succeeded without taking effect: it was only requested, scheduled or
// rejected, or there was nothing to change.
func notDone(format string, args ...any) outcome {
	return outcome{kind: kindNotDone, notice: notice{"notice", fmt.Sprintf(format, args...)}}
}

// at replaces the operation's return URL.
func (o outcome) at(returnURL string) outcome {
	o.returnURL = returnURL
	return o
}

// showing adds sections that appear once, in the response to the form.
func (o outcome) showing(sections ...section) outcome {
	o.sections = append(o.sections, sections...)
	return o
}

// pendingNotice is the content of noticeCookie.
type pendingNotice struct {
	notice

	Path string // of the page that shows it, so that another tab does not
}

// redirectWithNotice sends the browser to a page of the console, which shows the notice.
func (v *request) redirectWithNotice(to string, n notice) {
	if page, err := url.Parse(to); err == nil {
		n.Text = fmt.Sprintf("%.*s", maxNoticeRunes, n.Text)
		encoded, _ := json.Marshal(pendingNotice{n, page.Path}) // strings cannot fail
		v.setNoticeCookie(base64.RawURLEncoding.EncodeToString(encoded), noticeSeconds)
	}

	http.Redirect(v.w, v.r, to, http.StatusSeeOther) // #nosec G710 -- every return URL is built below the console's own path
}

// notice returns the notice for the requested page, or nil.
func (v *request) notice() *notice {
	cookie, err := v.r.Cookie(noticeCookie)
	if err != nil || v.r.Method != http.MethodGet || v.inBackground() {
		return nil
	}

	var pending pendingNotice
	encoded, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	if err != nil || json.Unmarshal(encoded, &pending) != nil || pending.Path != v.r.URL.Path {
		return nil
	}
	return &pending.notice
}

// takeNotice is like notice, but also deletes it from the browser.
func (v *request) takeNotice() *notice {
	n := v.notice()
	if n == nil {
		return nil
	}

	v.setNoticeCookie("", -1)
	if v.query(currentParameter) != "" { // the page of a rollout shows the step's progress instead
		return nil
	}
	return n
}

func (v *request) setNoticeCookie(value string, seconds int) {
	http.SetCookie(v.w, &http.Cookie{
		Name: noticeCookie, Value: value, Path: "/", MaxAge: seconds, Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
	})
}
