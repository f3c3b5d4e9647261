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
)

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
