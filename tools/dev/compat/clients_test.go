//go:build compat

package compat

import (
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/api/credentials"
)

// python is Debian's interpreter, for which 'make verify-compat' installs the SDK's dependencies.
const python = "/usr/bin/python3"

// client encrypts or decrypts a text with the credential files that it finds.
type client func(u user, operation, text string) string

// clientsOf returns the CLI of a source tree, and an application on each of its SDKs.
func clientsOf(t *testing.T, source, cli string) map[string]client {
	t.Helper()
	program := filepath.Join(t.TempDir(), "sdkuser")
	main, err := filepath.Abs("clients/sdkuser/main.go")
	if err == nil {
		err = build(t.Context(), source, main, program)
	}
	if err != nil {
		t.Fatal(err)
	}

	return map[string]client{
		"CLI": func(u user, operation, text string) string {
			return u.run(text, cli, operation, "--context", "user-pii", "--token-file", u.applicationFile())
		},
		"Go SDK": func(u user, operation, text string) string { return u.run("", program, operation, text) },
		"Python SDK": func(u user, operation, text string) string {
			return u.python(source, "clients/sdkuser.py", operation, text)
		},
	}
}

// applicationFile returns the user's only application credential file.
func (u user) applicationFile() string {
	u.t.Helper()
	files, err := filepath.Glob(filepath.Join(u.home, "apps", "app_*.json"))
	if err != nil || len(files) != 1 {
		u.t.Fatalf("application credential files: %v, %v", files, err)
	}
	return files[0]
}

// python runs a script with the SDK of a source tree.
func (u user) python(source string, args ...string) string {
	u.t.Helper()
	path := "PYTHONPATH=" + filepath.Join(source, "api", "python", "src")
	return u.run("", append([]string{"env", path, python, "-B"}, args...)...)
}

// TestCompatClientsAndCredentialFiles runs released and current clients against a current node. Each CLI writes a login
// and an application's credential file, and every client of both versions must work with them.
func TestCompatClientsAndCredentialFiles(t *testing.T) {
	t.Parallel()
	daemon, currentCLI := buildCurrent(t)
	releasedCLI := released(t, CLI)

	clients := clientsOf(t, released(t, Source), releasedCLI)
	Report(t, "clients of "+Previous, "run against the current daemon", len(clients))
	for name, c := range clientsOf(t, "../../..", currentCLI) {
		clients["current "+name] = c
	}

	for name, cli := range map[string]struct{ writer, reader string }{
		"released files": {releasedCLI, currentCLI},
		"current files":  {currentCLI, releasedCLI},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "node")
			url := serve(t, daemon, "dev", "--dir", dir, "--listen", "127.0.0.1:0", "--log-level", "error")

			u := newUser(t)
			u.run(password, cli.writer, "user", "create", "alice", "--role", "admin", "--password-file", "/dev/stdin",
				"--server", url, "--ca", filepath.Join(dir, "ca.pem"), "--token-file", filepath.Join(dir, "owner.token"))
			u.login(cli.writer, url, dir, "alice")
			u.run("", cli.writer, "app", "create", "shop", "--environment", "production", "--grant", "user-pii", "--save")

			u.run("", cli.reader, "context", "show", "user-pii")
			checkExport(u, releasedCLI)
			checkRoundTrips(u, clients)
			checkClientKeyFile(u, url, clients)
		})
	}
}

// checkRoundTrips requires that each client's ciphertext decrypts with that client and with the current CLI.
func checkRoundTrips(u user, clients map[string]client) {
	u.t.Helper()
	const plaintext = "alice@example.com"

	for name, run := range clients {
		ciphertext := run(u, "encrypt", plaintext)
		if got := clients["current CLI"](u, "decrypt", ciphertext); got != plaintext {
			u.t.Errorf("the ciphertext of the %s decrypts to %q", name, got)
		}
		if got := run(u, "decrypt", ciphertext); got != plaintext {
			u.t.Errorf("the %s decrypts its own ciphertext to %q", name, got)
		}
	}
}

// checkExport requires that a released CLI's export still has the outcome record of a change, exactly once.
func checkExport(u user, cli string) {
	u.t.Helper()
	dir := filepath.Join(u.t.TempDir(), "export")
	u.run("", cli, "audit", "export", "--out", dir)
	parts, err := filepath.Glob(filepath.Join(dir, "*", "*.ndjson"))
	if err != nil || len(parts) != 1 {
		u.t.Fatalf("exported logs: %v, %v", parts, err)
	}
	outcome := regexp.MustCompile(`"kind":"user".*"action":"user\.create".*"result":"success"`) // setup creates a user too
	if lines := read(u.t, parts[0]); len(outcome.FindAllString(lines, -1)) != 1 {
		u.t.Errorf("the export does not have one user.create outcome:\n%s", lines)
	}
}

// checkClientKeyFile runs each client on a credential file that has a client key, a node list and an expired access
// token. No client may write to the file.
func checkClientKeyFile(u user, url string, clients map[string]client) {
	u.t.Helper()
	path := u.applicationFile()
	load := func() *credentials.App {
		app, err := credentials.LoadApp(path)
		if err != nil || app.ClientKey == nil {
			u.t.Fatalf("the credential file has no client key: %v", err)
		}
		return app
	}
	for name, run := range clients {
		before := load()
		before.AccessToken, before.Servers = "e30.e30.e30", []string{url}
		if err := credentials.Save(path, before); err != nil {
			u.t.Fatal(err)
		}
		run(u, "encrypt", "alice@example.com")
		if !reflect.DeepEqual(load(), before) {
			u.t.Errorf("the %s changed the credential file", name)
		}
	}
}

// TestCompatPythonInterface requires every public name and parameter of the previous release's Python SDK.
func TestCompatPythonInterface(t *testing.T) {
	facts := func(source string, flags ...string) []string {
		return strings.Split(newUser(t).python(source, append([]string{"clients/signatures.py"}, flags...)...), "\n")
	}
	requireAll(t, "Python SDK of "+Previous, "names and parameters", facts(released(t, Source)), facts("../../..", "--imported"))
}
