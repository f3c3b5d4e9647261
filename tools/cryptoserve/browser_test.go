package main

import (
	"strings"
	"testing"
)

func TestBrowserCommand(t *testing.T) {
	const page = "https://node/device"
	for _, c := range []struct {
		system, variable, page string
		terminal               bool
		want                   string
	}{
		{"linux", "DISPLAY", page, true, "xdg-open " + page},
		{"linux", "WAYLAND_DISPLAY", page, true, "xdg-open " + page},
		{"darwin", "", page, true, "open " + page},
		{"windows", "", page, true, "rundll32 url.dll,FileProtocolHandler " + page},
		{"linux", "", page, true, ""},
		{"linux", "DISPLAY", page, false, ""},
		{"darwin", "SSH_CONNECTION", page, true, ""},
		{"darwin", "", "file://node/device", true, ""},
		{"darwin", "", "https://[::1]:8443/device", true, "open https://[::1]:8443/device"},
		{"linux", "DISPLAY", page + "?a --flag", true, ""},
		{"linux", "DISPLAY", page + "/$(id)", true, ""},
		{"windows", "", page + `?"&a`, true, ""},
		{"darwin", "", "https://node@other/device", true, ""},
		{"darwin", "", "--help", true, ""},
	} {
		getenv := func(name string) string { return map[string]string{c.variable: "set"}[name] }
		if got := strings.Join(browserCommand(c.system, c.terminal, getenv, c.page), " "); got != c.want {
			t.Errorf("%+v: got %q, want %v", c, got, c.want)
		}
	}
}
