package signin

import (
	"net/url"
	"path"
	"strings"
)

// MaxRedirectBytes is the maximum length of the path to return to after sign-in.
const MaxRedirectBytes = 512

// localPath prevents open redirects. It returns target if it is a local path that no browser, proxy or handler could
// interpret as another host, and "/" otherwise. The target must be printable ASCII, with other characters
// percent-encoded. The path must be clean both before and after decoding, so it cannot hide "//", "..", a backslash or
// a control character.
func localPath(target string) string {
	const home = "/"
	if len(target) > MaxRedirectBytes || !strings.HasPrefix(target, "/") {
		return home
	}
	for _, c := range []byte(target) {
		if c <= ' ' || c >= 0x7f || c == '\\' {
			return home
		}
	}
	u, err := url.Parse(target)
	if err != nil || u.Scheme != "" || u.Host != "" || u.User != nil || u.Opaque != "" {
		return home
	}
	for _, p := range []string{u.EscapedPath(), u.Path} {
		if p != home && (path.Clean(p) != strings.TrimSuffix(p, "/") || strings.HasPrefix(p, "//")) {
			return home
		}
	}
	for _, c := range []byte(u.Path) {
		if c < ' ' || c == 0x7f || c == '\\' {
			return home
		}
	}
	return target
}
