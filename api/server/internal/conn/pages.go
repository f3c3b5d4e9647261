package conn

import (
	"net/http"
	"strings"
)

const (
	// PagesPath is the path prefix of the console.
	PagesPath = "/console"
	// DevicePath is the console page on which users enter the code of a device login.
	DevicePath = "/device"
	// LoginPath and CallbackPath are the path prefixes of single sign-on. The provider's name follows them.
	LoginPath    = "/auth/login/"
	CallbackPath = "/auth/callback/"
)

// IsBrowserSignIn reports whether a request is a step of single sign-on by a browser, which needs a page if it fails.
func IsBrowserSignIn(q *http.Request) bool {
	if !strings.HasPrefix(q.URL.Path, LoginPath) && !strings.HasPrefix(q.URL.Path, CallbackPath) {
		return false
	}
	accept := q.Header.Get("Accept")
	return strings.Contains(accept, "text/html") && !strings.Contains(accept, "json")
}

// IsPage reports whether a request is for the console. A request for the root path counts only if it accepts HTML, so
// API clients still get a problem document there.
func IsPage(q *http.Request) bool {
	path := q.URL.Path
	switch {
	case path == PagesPath, strings.HasPrefix(path, PagesPath+"/"), path == DevicePath:
		return true
	case path == "/":
		return q.Method == http.MethodGet && strings.Contains(q.Header.Get("Accept"), "text/html")
	default:
		return false
	}
}
