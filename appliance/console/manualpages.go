package console

import (
	"bytes"
	"cmp"
	"embed"
	"io/fs"
	"net/http"
	"path"
	"sync"

	"cryptoserve/appliance/console/manual"
)

// Manual holds the files of the manual. The main package sets it before it starts a node; if the console imported
// them, every edit of a page would recompile the node.
var Manual fs.FS = embed.FS{}

var manualTypes = map[string]string{".md": "text/html; charset=utf-8", ".png": "image/png"}

// serveManual serves a file of the manual. It calls no API and needs no session, so it works in every node state.
func (c *Console) serveManual(w http.ResponseWriter, r *http.Request) {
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
	p := &page{Title: manual.Title(source), Wide: true, Buttons: []link{
		{Text: "Contents", URL: manual.Path}, {Text: "Runbooks", URL: manual.URL("runbooks/README.md")},
		{Text: "Open the console", URL: basePath + "/"},
	}}
	if p.Article, err = manual.Render(Manual, name); err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = c.assets.layout.Execute(&out, layoutData{page: p, Theme: theme, CurrentURL: manual.URL(name), Site: c.site})
	return out.Bytes(), err
}
