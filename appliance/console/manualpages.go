package console

import (
	"bytes"
	"cmp"
	"embed"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"

	"cryptoserve/appliance/console/manual"
)

// Manual holds the files of the manual. The main package sets it before it starts a node; if the console imported
// them, every edit of a page would recompile the node.
var Manual fs.FS = embed.FS{}

// maxManualQueryBytes bounds the query of a search that needs no session.
const maxManualQueryBytes = 1024

var manualTypes = map[string]string{".md": "text/html; charset=utf-8", ".png": "image/png"}

// serveManual serves a file of the manual. It calls no API and needs no session, so it works in every node state.
func (c *Console) serveManual(w http.ResponseWriter, r *http.Request) {
	if wanted := strings.TrimSpace(r.Form.Get("q")); wanted != "" {
		c.serveManualSearch(w, r, wanted)
		return
	}

	name, theme := manual.File(r.URL.Path), themeOf(r)
	load, cached := c.manualFiles.Load([2]string{name, theme})
	if !cached {
		if _, err := fs.ReadFile(Manual, name); err != nil {
			c.renderError(c.newRequest(w, r), errNotFound)
			return
		}
		load, _ = c.manualFiles.LoadOrStore([2]string{name, theme},
			sync.OnceValues(func() ([]byte, error) { return c.manualFile(name, theme) }))
	}
	body, err := load.(func() ([]byte, error))()
	if err != nil {
		c.renderError(c.newRequest(w, r), err)
		return
	}
	w.Header().Set("Content-Type", cmp.Or(manualTypes[path.Ext(name)], "text/plain; charset=utf-8"))
	_, _ = w.Write(body) // #nosec G705 -- embedded in the binary; the client may have disconnected
}

// manualFile returns a complete page, or the content of any other file.
func (c *Console) manualFile(name, theme string) ([]byte, error) {
	source, err := fs.ReadFile(Manual, name)
	if err != nil || path.Ext(name) != ".md" {
		return source, err
	}

	article, err := manual.Render(Manual, name)
	if err != nil {
		return nil, err
	}

	var out bytes.Buffer
	err = c.assets.layout.Execute(&out, layoutData{
		page:   &page{Title: manual.Title(source), Article: article},
		Manual: navigateManual(name, source), Theme: theme, CurrentURL: manual.URL(name), Site: c.site,
	})
	return out.Bytes(), err
}

// serveManualSearch serves the manual's part of the console's search, for readers who cannot sign in during an outage.
func (c *Console) serveManualSearch(w http.ResponseWriter, r *http.Request, wanted string) {
	if len(wanted) > maxManualQueryBytes {
		c.renderMessage(c.newRequest(w, r), http.StatusBadRequest, "The search text is too long. Use fewer words.")
		return
	}

	body, err := c.manualSearchPage(r, wanted)
	if r.Context().Err() != nil { // the client has disconnected
		return
	}
	if err != nil {
		c.renderError(c.newRequest(w, r), err)
		return
	}

	w.Header().Set("Content-Type", manualTypes[".md"])
	_, _ = body.WriteTo(w) // the client may have disconnected
}

// manualSearchPage returns the page of results. The caller sends it afterward, so a slow browser does not hold the slot.
func (c *Console) manualSearchPage(r *http.Request, wanted string) (*bytes.Buffer, error) {
	select {
	case c.manualSearchSlot <- struct{}{}:
		defer func() { <-c.manualSearchSlot }()
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}

	matches := searchManual(manualIndex(), wanted)
	results := searchResults("Results", matches, len(matches), "")
	if len(results) == 0 {
		results = []section{{Table: &table{Empty: "No results."}}}
	}

	var out bytes.Buffer
	err := c.assets.layout.Execute(&out, layoutData{
		page:   &page{Title: "Search the manual", Sections: results},
		Manual: navigateManual("", nil), Search: wanted, Theme: themeOf(r), CurrentURL: r.URL.RequestURI(), Site: c.site,
	})
	return &out, err
}
