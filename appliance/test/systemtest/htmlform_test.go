//go:build !race

package systemtest

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/html"
)

// webPage is a response as a browser shows it, after all redirects.
type webPage struct {
	address    *url.URL // without scheme and host
	status     int
	redirected bool
	source     string
	root       *html.Node
	cookies    []*http.Cookie // set on the way
}

// load requests a page, or posts values to it, and follows redirects.
func (b *browser) load(address *url.URL, values url.Values) *webPage {
	b.t.Helper()
	p := &webPage{address: address}

	for {
		var response *http.Response
		response, p.source = b.openWithinLimit(p.address.RequestURI(), values)
		p.status = response.StatusCode
		p.cookies = append(p.cookies, response.Cookies()...)

		if session := p.cookie("__Host-session"); session != nil {
			b.token = session.Value
		}
		if p.status != http.StatusSeeOther {
			break
		}

		next, err := p.address.Parse(response.Header.Get("Location"))
		noError(b.t, err)
		p.address = next
		p.redirected = true
		values = nil
	}

	root, err := html.Parse(strings.NewReader(p.source))
	noError(b.t, err)
	p.root = root
	return p
}

// rateLimitPause restores ten of an administrator's requests, which are limited to ten pages per second.
const rateLimitPause = time.Second

// openWithinLimit is like open, but repeats a request that exceeds a rate limit.
func (b *browser) openWithinLimit(path string, values url.Values) (response *http.Response, source string) {
	b.t.Helper()
	jar := b.client.Jar.(*noticeJar)
	notice := jar.notice.Load()

	waitFor(b.t, "the rate limit", func() bool {
		response, source = b.open(path, values)
		if response.StatusCode != http.StatusTooManyRequests {
			return true
		}

		jar.notice.Store(notice) // the error page has taken it
		time.Sleep(rateLimitPause)
		return false
	})
	return response, source
}

func (p *webPage) cookie(name string) *http.Cookie {
	for _, c := range slices.Backward(p.cookies) {
		if c.Name == name {
			return c
		}
	}
	return nil
}

// text returns the text of the page's main part, or all of a download.
func (p *webPage) text() string {
	if main := elements(p.root, "main"); len(main) > 0 {
		return textOf(main[0])
	}
	return p.source
}

// alerts returns the text of the alerts that have one of the levels.
func (p *webPage) alerts(levels ...string) (text string) {
	for _, div := range elements(p.root, "div") {
		level, isAlert := strings.CutPrefix(attribute(div, "class"), "alert ")
		if isAlert && slices.Contains(levels, level) {
			text += textOf(div)
		}
	}
	return text
}

// webForm is a form of a page, with the values that a browser would submit.
type webForm struct {
	node   *html.Node
	action *url.URL
	values url.Values // has an empty list for a box that is not checked
}

func (p *webPage) forms() (forms []*webForm) {
	for _, node := range elements(p.root, "form") {
		action, err := p.address.Parse(attribute(node, "action"))
		if err == nil {
			forms = append(forms, &webForm{node: node, action: action, values: formValues(node)})
		}
	}
	return forms
}

func formValues(form *html.Node) url.Values {
	values := url.Values{}
	for _, input := range elements(form, "input") {
		name, kind := attribute(input, "name"), attribute(input, "type")
		if (kind == "checkbox" || kind == "radio") && !hasAttribute(input, "checked") {
			values[name] = append([]string{}, values[name]...)
		} else {
			values.Add(name, attribute(input, "value"))
		}
	}

	for _, list := range elements(form, "select") {
		for i, option := range elements(list, "option") {
			if i == 0 || hasAttribute(option, "selected") {
				values.Set(attribute(list, "name"), attribute(option, "value"))
			}
		}
	}

	for _, area := range elements(form, "textarea") {
		content := ""
		if area.FirstChild != nil {
			content = area.FirstChild.Data
		}
		values.Set(attribute(area, "name"), strings.ReplaceAll(content, "\n", "\r\n"))
	}
	return values
}

func (f *webForm) posts() bool { return attribute(f.node, "method") == "post" }

// press adds the value of the button with a text, and reports whether there is one.
func (f *webForm) press(text string) bool {
	for _, button := range elements(f.node, "button") {
		if textOf(button) != text {
			continue
		}
		if name := attribute(button, "name"); name != "" {
			f.values.Set(name, attribute(button, "value"))
		}
		return true
	}
	return false
}

// send submits a form to its action.
func (b *browser) send(f *webForm) *webPage {
	b.t.Helper()
	if f.posts() {
		return b.load(f.action, f.values)
	}

	address := *f.action
	address.RawQuery = f.values.Encode()
	return b.load(&address, nil)
}

func elements(parent *html.Node, tag string) (found []*html.Node) {
	for n := range parent.Descendants() {
		if n.Type == html.ElementNode && n.Data == tag {
			found = append(found, n)
		}
	}
	return found
}

func hasAttribute(n *html.Node, name string) bool {
	return slices.ContainsFunc(n.Attr, func(a html.Attribute) bool { return a.Key == name })
}

func attribute(n *html.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

func textOf(parent *html.Node) string {
	var parts []string
	for n := range parent.Descendants() {
		if n.Type == html.TextNode && strings.TrimSpace(n.Data) != "" {
			parts = append(parts, strings.TrimSpace(n.Data))
		}
	}
	return strings.Join(parts, " ")
}
