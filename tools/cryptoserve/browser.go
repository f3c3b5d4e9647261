package main

import (
	"net/url"
	"os/exec"
	"runtime"
)

// openBrowser opens a page if the user is at a desktop. Failures are ignored, because the caller also prints the URL.
func (a *app) openBrowser(page string) {
	args := browserCommand(runtime.GOOS, isTerminal(a.stdin) && isTerminal(a.stderr), a.getenv, page)
	if args == nil {
		return
	}
	cmd := exec.Command(args[0], args[1:]...) // #nosec G204 G702 -- a fixed program and an HTTPS URL, without a shell
	if cmd.Start() == nil {
		go func() { _ = cmd.Wait() }() // it may run until the browser exits
	}
}

// browserCommand returns the command that opens a page, or nil if the user would not see the browser. The URL comes
// from the server and these programs also open files, so it must use HTTPS.
func browserCommand(system string, terminal bool, getenv func(string) string, page string) []string {
	u, err := url.Parse(page)
	switch {
	case err != nil || u.Scheme != "https" || u.Host == "", !terminal, getenv("SSH_CONNECTION") != "":
		return nil
	case system == "darwin":
		return []string{"open", u.String()}
	case system == "windows":
		return []string{"rundll32", "url.dll,FileProtocolHandler", u.String()}
	case getenv("DISPLAY") != "" || getenv("WAYLAND_DISPLAY") != "":
		return []string{"xdg-open", u.String()}
	default:
		return nil
	}
}
