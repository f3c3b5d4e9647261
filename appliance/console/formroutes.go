package console

import (
	"fmt"
	"net/http"
	"strings"
)

// formURL returns the address to which an operation's form posts, whichever page shows it. The operation's own page
// passes its query on, because fields and the return URL can depend on it.
func (a *operation) formURL(v *request, target string) string {
	if v.pathValue("act") == a.name && v.r.URL.RawQuery != "" {
		return a.url(target) + "?" + v.r.URL.RawQuery
	}
	return a.url(target)
}

// checkFormRoutes rejects a page with a form that posts to no route, so that every test that opens the page fails.
func (c *Console) checkFormRoutes(v *request, p *page) error {
	for i := range p.Sections {
		address, posts := p.Sections[i].postAddress()
		if !posts || c.mux == nil {
			continue
		}

		target, err := v.r.URL.Parse(address)
		if err != nil {
			return err
		}

		_, pattern := c.mux.Handler(&http.Request{Method: http.MethodPost, URL: target})
		if !strings.HasPrefix(pattern, http.MethodPost) {
			return fmt.Errorf("a form posts to %s, which has no route", target.Path)
		}
	}
	return nil
}

// postAddress returns the action of the section's form, if it has one that posts.
func (s *section) postAddress() (address string, posts bool) {
	switch {
	case s.Settings != nil:
		return s.Settings.URL, true
	case s.Form != nil:
		return s.Form.URL, !s.Form.Get
	default:
		return "", false
	}
}
