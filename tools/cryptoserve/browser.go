package main

import (
	"os/exec"
	"regexp"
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

// plainURL matches the URLs that are safe to open although the server chose them. The launchers also open files, and
// some split their argument at spaces or pass it to a shell.
var plainURL = regexp.MustCompile(`^https://(\w[\w.-]*|\[[[:xdigit:]:.]+\])(:\d+)?/[\w./-]*$`)

// browserCommand returns the command that opens a page, or nil if the user would not see the browser.
func browserCommand(system string, terminal bool, getenv func(string) string, page string) []string {
	switch {
	case !plainURL.MatchString(page), !terminal, getenv("SSH_CONNECTION") != "":
		return nil
	case system == "darwin":
		return []string{"open", page}
	case system == "windows":
		return []string{"rundll32", "url.dll,FileProtocolHandler", page}
	case getenv("DISPLAY") != "" || getenv("WAYLAND_DISPLAY") != "":
		return []string{"xdg-open", page}
	default:
		return nil
	}
}
