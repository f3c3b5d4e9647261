//go:build !race

package systemtest

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"cryptoserve/tools/dev/testenv"
)

const (
	// effectTimeout limits the wait for an operation that continues after its response. It only keeps the test from hanging.
	effectTimeout = 3 * time.Minute
	pollInterval  = 200 * time.Millisecond
)

// formCase is an entry of testdata/forms.yaml, which describes the fields.
type formCase struct {
	Form, Target, Page, Button, As, Input string
	Warns, Says, Cookie                   string
	Then, Has, Lacks                      string
	Rejected, Why                         string
	API, Body, Do                         string
	From, Test                            string // checked by TestEveryFormHasACase
}

// formRun is the state that the cases share.
type formRun struct {
	t         *testing.T
	node      *daemon
	joiner    *daemon
	variables map[string]string // also each user's session token, by name
	last      *webPage
}

// TestConsoleEveryForm submits the forms of testdata/forms.yaml in order. TestEveryFormHasACase in package console
// checks that none is missing.
func TestConsoleEveryForm(t *testing.T) {
	testenv.Slow(t)
	source, err := os.ReadFile("testdata/forms.yaml")
	noError(t, err)
	var cases []formCase
	noError(t, yaml.Load(source, &cases, yaml.WithKnownFields()))

	r := newFormRun(t)
	for i := range cases {
		c := &cases[i]
		if err := r.perform(c); err != nil {
			t.Fatalf("%s %s: %.2000v", cmp.Or(c.Form, c.API, c.Do, c.Page, c.Then), c.Target, err)
		}
	}
}

func (r *formRun) expand(s string) string {
	return os.Expand(s, func(name string) string { return r.variables[name] })
}

// match reports whether a pattern matches, and stores its named groups as variables.
func (r *formRun) match(pattern, text string) bool {
	compiled := regexp.MustCompile("(?s)" + r.expand(pattern))
	groups := compiled.FindStringSubmatch(text)

	for i, group := range groups {
		if name := compiled.SubexpNames()[i]; name != "" {
			r.variables[name] = group
		}
	}
	return groups != nil
}

func (r *formRun) perform(c *formCase) error {
	switch {
	case c.Test != "":
		return nil
	case c.Do != "":
		formSteps[c.Do](r)
		return nil
	case c.API != "":
		return r.callAPI(c)
	case c.Form == "" && c.Page != "":
		return r.requireText(c.Says, r.browser(c).load(r.address(c), nil).text())
	case c.Form == "":
		return r.awaitEffect(c)
	case c.Then+c.Says+c.Cookie == "" && (c.Rejected == "" || c.Why == ""):
		return errors.New("the case names neither an effect nor a rejection and its reason")
	}

	if c.Then != "" && r.checkEffect(c) == nil {
		return errors.New("the effect exists before the form is submitted")
	}
	if err := r.submit(c); err != nil {
		return err
	}
	return r.awaitEffect(c)
}

func (r *formRun) user(c *formCase) string { return cmp.Or(c.As, "owner") }

func (r *formRun) browser(c *formCase) *browser {
	return browse(r.t, r.node, r.variables[r.user(c)])
}

func (r *formRun) address(c *formCase) *url.URL {
	path := "/console/do/" + c.Form + "/" + url.PathEscape(r.expand(c.Target))
	address, err := url.Parse(cmp.Or(r.expand(c.Page), path))
	noError(r.t, err)
	return address
}

// request calls the API. The path is relative to /api/v1, unless it starts with a slash.
func (r *formRun) request(user, method, path string, body any) (status int, text string) {
	if !strings.HasPrefix(path, "/") {
		path = "/api/v1/" + path
	}

	c := r.node.with(r.variables[user])
	transport := r.node.transport() // also for the Vault-compatible API, which the OpenAPI document does not describe
	defer transport.CloseIdleConnections()
	c.http.Transport = transport

	for began := time.Now(); ; time.Sleep(rateLimitPause) {
		status, _, raw, err := c.try(method, r.expand(path), body)
		if err != nil {
			return 0, "unreachable: " + err.Error()
		}
		if status != http.StatusTooManyRequests || time.Since(began) > effectTimeout {
			return status, string(raw)
		}
	}
}

func (r *formRun) callAPI(c *formCase) error {
	var body any
	if c.Body != "" {
		body = r.expand(c.Body)
	}

	method, path, _ := strings.Cut(c.API, " ")
	status, text := r.request(r.user(c), method, path, body)
	switch {
	case c.Rejected != "":
		return r.requireText(c.Rejected, text)
	case status == 0 || status >= http.StatusBadRequest:
		return errors.New(text)
	}
	return r.requireText(c.Says, text)
}

func (r *formRun) requireText(pattern, text string) error {
	if !r.match(pattern, text) {
		return fmt.Errorf("want %s in: %s", r.expand(pattern), text)
	}
	return nil
}

// submit submits a form, and does so again if the console asks for that.
func (r *formRun) submit(c *formCase) error {
	b := r.browser(c)
	page := r.last
	if c.Page != "." {
		page = b.load(r.address(c), nil)
	}
	if strings.Contains(c.Says, "Requested") {
		time.Sleep(rateLimitPause) // the console shows the node's denial if it cannot look the request up
	}

	for began := time.Now(); time.Since(began) < effectTimeout; time.Sleep(rateLimitPause) {
		form := findForm(page, c)
		switch {
		case form == nil && page.asksToRetry():
			page = b.load(r.address(c), nil)
			continue
		case form == nil:
			return fmt.Errorf("the page has no such form: %s", page.text())
		}

		if err := errors.Join(r.requireText(c.Warns, page.text()), r.fillIn(form, c)); err != nil {
			return err
		}

		page = b.send(form)
		wasAccepted := page.redirected && findForm(page, c) == nil
		if wasAccepted || !page.asksToRetry() {
			r.last = page
			r.variables[r.user(c)] = b.token
			return r.checkResponse(c, form, page)
		}
	}
	return fmt.Errorf("the form is never accepted: %s", page.text())
}

func (p *webPage) asksToRetry() bool {
	problems := p.alerts("bad", "warn")
	return strings.Contains(problems, "This error is temporary") || strings.Contains(problems, "effects of this operation have changed")
}

// findForm returns the form with the case's button, or else the one that posts to its operation or gets its field.
func findForm(p *webPage, c *formCase) *webForm {
	field, _, _ := strings.Cut(c.Input, "=")

	for _, f := range p.forms() {
		switch {
		case c.Button != "":
			if f.press(c.Button) {
				return f
			}
		case f.posts():
			if strings.HasPrefix(f.action.Path, "/console/do/"+c.Form+"/") {
				return f
			}
		case strings.Contains(c.Form, ".") && f.values.Has(field):
			return f
		}
	}
	return nil
}

var confirmation = regexp.MustCompile(`To confirm, type “(.*?)”`)

func (r *formRun) fillIn(f *webForm, c *formCase) error {
	if name := confirmation.FindStringSubmatch(textOf(f.node)); name != nil {
		f.values.Set("confirm", name[1])
	}
	if f.values.Has("reason") {
		f.values.Set("reason", "a test")
	}

	entered := url.Values{}
	for pair := range strings.SplitSeq(c.Input, "&") {
		if name, value, found := strings.Cut(pair, "="); found {
			entered.Add(name, r.expand(value))
		}
	}

	for name, values := range entered {
		if !f.values.Has(name) {
			return fmt.Errorf("the form has no field %s: %v", name, f.values)
		}
		f.values[name] = values
	}
	return nil
}

var fixedNotice = regexp.MustCompile(`>Done\.?<`)

func (r *formRun) checkResponse(c *formCase, f *webForm, p *webPage) error {
	problems := p.alerts("bad", "warn")
	if c.Rejected != "" {
		return r.requireText(c.Rejected, problems)
	}

	isOperation := strings.HasPrefix(f.action.Path, "/console/do/") && f.posts()
	formIsBack := isOperation && !p.redirected && findForm(p, &formCase{Form: c.Form}) != nil
	stoppedServing := p.redirected && p.status == http.StatusServiceUnavailable
	switch {
	case p.status >= http.StatusBadRequest && !stoppedServing, formIsBack && c.Says == "":
		return fmt.Errorf("rejected with status %d: %s", p.status, cmp.Or(problems, p.text()))
	case fixedNotice.MatchString(p.source):
		return errors.New("the notice does not report the result")
	case isOperation && p.redirected && c.Says == "" && !strings.Contains(p.source, `role="status"`):
		return fmt.Errorf("%s shows no notice", p.address)
	case c.Cookie != "" && p.cookie(c.Cookie) == nil:
		return errors.New("no cookie was set")
	}
	return r.requireText(c.Says, p.text())
}

func (r *formRun) checkEffect(c *formCase) error {
	status, text := r.request("owner", http.MethodGet, c.Then, nil)
	if c.Lacks != "" && (status != http.StatusOK || r.match(c.Lacks, text)) {
		return fmt.Errorf("want no %s in: %s", r.expand(c.Lacks), text)
	}
	return r.requireText(c.Has, text)
}

func (r *formRun) awaitEffect(c *formCase) error {
	if c.Then == "" {
		return nil
	}

	for began := time.Now(); ; time.Sleep(pollInterval) {
		if err := r.checkEffect(c); err == nil || time.Since(began) > effectTimeout {
			return err
		}
	}
}
