package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"html/template"
	"net/http"
	"path"
	"strings"
	"sync"
)

//go:embed assets/page.html
var pageHTML string

//go:embed assets/table.html
var tableHTML string

//go:embed assets/settings.html
var settingsHTML string

//go:embed assets/console.css assets/console.js assets/icon.svg
var assetFiles embed.FS

// assets holds the page template and static files. Asset URLs include a content hash, so browsers can cache them
// indefinitely.
type assets struct {
	layout *template.Template
	files  map[string]asset // by name
	urls   map[string]string
}

type asset struct {
	contentType    string
	plain, gzipped []byte // uncompressed and gzip bodies
}

var contentTypes = map[string]string{
	".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
}

func newAssets() (*assets, error) {
	a := &assets{files: map[string]asset{}, urls: map[string]string{}}
	entries, err := assetFiles.ReadDir("assets")
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		body, err := assetFiles.ReadFile("assets/" + e.Name())
		if err != nil {
			return nil, err
		}
		var small bytes.Buffer
		w, _ := gzip.NewWriterLevel(&small, gzip.BestCompression) // the level is valid
		if _, err := w.Write(body); err != nil {
			return nil, err
		}
		if err := w.Close(); err != nil {
			return nil, err
		}
		hash := sha256.Sum256(body)
		a.files[e.Name()] = asset{contentType: contentTypes[path.Ext(e.Name())], plain: body, gzipped: small.Bytes()}
		a.urls[e.Name()] = basePath + "/assets/" + e.Name() + "?" + hex.EncodeToString(hash[:6])
	}

	functions := template.FuncMap{"asset": func(name string) string { return a.urls[name] }, "menu": newActionMenu}
	a.layout, err = template.New("page").Funcs(functions).Parse(tableHTML + settingsHTML + pageHTML)
	return a, err
}

// ServeHTTP serves a static file, compressed if the client accepts gzip.
func (a *assets) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	file, ok := a.files[r.PathValue("file")]
	if !ok {
		http.NotFound(w, r)
		return
	}
	h := w.Header()
	h.Set("Content-Type", file.contentType)
	h.Set("Cache-Control", "public, max-age=31536000, immutable")
	h.Set("Vary", "Accept-Encoding")
	body := file.plain
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		h.Set("Content-Encoding", "gzip")
		body = file.gzipped
	}
	_, _ = w.Write(body) // the client may have disconnected
}

// layoutData is the template's data: a page and its surrounding layout.
type layoutData struct {
	*page

	User, Tenant string // empty when signed out
	Cluster      string // empty when signed out
	Menu         []menuGroup
	Tabs         []menuLink
	Manual       *manualNavigation // nil outside the manual
	Watch        string            // see watchMode
	Theme        string
	CurrentURL   string // return URL for the theme switcher
	Search       string
	Notice       *notice // the result of the preceding operation
	Site         Site
}

var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// render writes a page. It buffers the output so that a template error cannot produce a partial response.
func (c *Console) render(v *request, status int, p *page) {
	if p.File != nil {
		v.w.Header().Set("Content-Type", p.File.Type)
		v.w.Header().Set("Content-Disposition", `attachment; filename="`+p.File.Name+`"`)
		_, _ = v.w.Write(p.File.Body) // #nosec G705 -- sent as an attachment; the client may have disconnected
		return
	}
	f := layoutData{
		page: p, Theme: themeOf(v.r), CurrentURL: v.r.URL.RequestURI(), Search: v.query("q"), Notice: v.takeNotice(),
		Site: c.site,
	}
	if v.user != nil {
		f.User, f.Tenant = v.user.User.Name, v.user.Tenant
		f.Menu, f.Tabs = v.navigation(p)
		if c.site.Cluster != nil {
			f.Cluster = c.site.Cluster()
		}
	}
	f.Watch = v.watchMode(status)
	out := buffers.Get().(*bytes.Buffer)
	defer func() {
		clear(out.Bytes()) // the page may contain a secret
		out.Reset()
		buffers.Put(out)
	}()
	if err := c.assets.layout.Execute(out, f); err != nil {
		c.log.Error("failed to render console page", "path", v.r.URL.Path, "error", err)
		http.Error(v.w, "The page could not be rendered. See the node's log for details.", http.StatusInternalServerError)
		return
	}
	body := revealPageControls(out.Bytes())
	defer clear(body)
	v.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	v.w.Header().Set("Content-Length", fmt.Sprint(len(body)))
	v.w.WriteHeader(status)
	_, _ = v.w.Write(body) // #nosec G705 -- escaped by the template; the client may have disconnected
}

const themeCookie = "theme"

func themeOf(r *http.Request) string {
	if c, err := r.Cookie(themeCookie); err == nil && (c.Value == "light" || c.Value == "dark") {
		return c.Value
	}
	return "" // follow the system preference
}

// setPreference stores a display preference in the browser.
func (v *request) setPreference(name, value string) {
	const year = 365 * 24 * 3600
	http.SetCookie(v.w, &http.Cookie{
		Name: name, Value: value, Path: basePath, MaxAge: year, Secure: true, HttpOnly: true,
		SameSite: http.SameSiteLaxMode,
	})
}

func setTheme(v *request) (*page, error) {
	v.setPreference(themeCookie, v.r.PostForm.Get("theme"))
	http.Redirect(v.w, v.r, safeRedirect(v.r.PostForm.Get("back")), http.StatusSeeOther) //nolint:gosec // safeRedirect allows only console URLs
	return nil, nil                                                                      //nolint:nilnil // the response has been written
}
