//go:build compat

package compat

import (
	"os"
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

// clientsOf returns the CLI of a source tree, and an application on each SDK that the tree has.
func clientsOf(t *testing.T, source, cli string) map[string]client {
	t.Helper()
	_, err := os.Stat(filepath.Join(source, "api", "sdk"))
	hasSDKs := err == nil // v2 had none, and its CLI reads only a bare access token
	clients := map[string]client{"CLI": func(u user, operation, text string) string {
		return u.run(text, cli, operation, "--context", "user-pii", "--token-file", u.applicationFile(!hasSDKs))
	}}
	if !hasSDKs {
		return clients
	}
	program := filepath.Join(t.TempDir(), "sdkuser")
	main, err := filepath.Abs("clients/sdkuser/main.go")
	if err == nil {
		err = build(t.Context(), source, main, program)
	}
	if err != nil {
		t.Fatal(err)
	}
	clients["Go SDK"] = func(u user, operation, text string) string { return u.run("", program, operation, text) }
	clients["Python SDK"] = func(u user, operation, text string) string {
		return u.python(source, "clients/sdkuser.py", operation, text)
	}
	return clients
}

// applicationFile returns the user's only application credential file or, if bare, a file with just its access token.
func (u user) applicationFile(bare bool) string {
	u.t.Helper()
	files, err := filepath.Glob(filepath.Join(u.home, "apps", "app_*.json"))
	if err != nil || len(files) != 1 {
		u.t.Fatalf("application credential files: %v, %v", files, err)
	}
	if !bare {
		return files[0]
	}
	path := filepath.Join(u.home, "token")
	if err := os.WriteFile(path, []byte(accessToken(u.t, read(u.t, files[0]))), 0o600); err != nil {
		u.t.Fatal(err)
	}
	return path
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
	currentClients := clientsOf(t, "../../..", currentCLI)
	eachBuiltRelease(t, "v2", func(t *testing.T, version string) {
		releasedCLI := released(t, CLI, version)
		clients := clientsOf(t, released(t, Source, version), releasedCLI)
		Report(t, "clients of "+version, "run against the current daemon", len(clients))
		for name, c := range currentClients {
			clients["current "+name] = c
		}
		for writer, clis := range map[string][2]string{
			"released files": {releasedCLI, currentCLI}, "current files": {currentCLI, releasedCLI},
		} {
			t.Run(writer, func(t *testing.T) {
				dir := filepath.Join(t.TempDir(), "node")
				url := serve(t, daemon, "dev", "--dir", dir, "--listen", "127.0.0.1:0", "--log-level", "error")
				u := newUser(t)
				u.run(password, clis[0], "user", "create", "alice", "--role", "admin", "--password-file", "/dev/stdin",
					"--server", url, "--ca", filepath.Join(dir, "ca.pem"), "--token-file", filepath.Join(dir, "owner.token"))
				u.login(clis[0], url, dir, "alice")
				u.run("", clis[0], "app", "create", "shop", "--environment", "production", "--grant", "user-pii", "--save")
				u.run("", clis[1], "context", "show", "user-pii") // with the other version's login
				if version != "v2" {                              // the first release has no exports
					checkExport(u, releasedCLI)
				}

				for encrypter, encrypt := range clients {
					ciphertext := encrypt(u, "encrypt", "alice@example.com")
					if got := clients["current CLI"](u, "decrypt", ciphertext); got != "alice@example.com" {
						t.Errorf("the ciphertext of the %s decrypts to %q", encrypter, got)
					}
					if got := encrypt(u, "decrypt", ciphertext); got != "alice@example.com" {
						t.Errorf("the %s decrypts its own ciphertext to %q", encrypter, got)
					}
				}
				if clis[0] == currentCLI && clients["Go SDK"] != nil {
					checkClientKeyFile(u, url, version, clients)
				}
			})
		}
	})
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
// token. Clients of v3 do not know client keys, and must refresh the tokens and preserve the other members. Later
// clients must not write.
func checkClientKeyFile(u user, url, version string, clients map[string]client) {
	u.t.Helper()
	path := u.applicationFile(false)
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
		after := load()
		mustRefresh := version == "v3" && !strings.HasPrefix(name, "current ")
		if refreshed := after.RefreshToken != before.RefreshToken; refreshed != mustRefresh {
			u.t.Errorf("%s: refreshed the tokens: %t", name, refreshed)
		}
		if after.AccessToken, after.RefreshToken = before.AccessToken, before.RefreshToken; !reflect.DeepEqual(after, before) {
			u.t.Errorf("the %s changed members other than the tokens", name)
		}
	}
}

// TestCompatPythonInterface requires every public name and parameter of the released Python SDK.
func TestCompatPythonInterface(t *testing.T) {
	eachRelease(t, "v3", func(t *testing.T, version string) {
		facts := func(source string, flags ...string) []string {
			return strings.Split(newUser(t).python(source, append([]string{"clients/signatures.py"}, flags...)...), "\n")
		}
		requireAll(t, "Python SDK of "+version, "names and parameters",
			facts(released(t, Source, version)), facts("../../..", "--imported"))
	})
}

// TestCompatMakeTargets requires every documented target of the released Makefiles.
func TestCompatMakeTargets(t *testing.T) {
	targets := func(source string) (names []string) {
		for _, m := range regexp.MustCompile(`(?m)^([a-z0-9-]+):.*## `).FindAllStringSubmatch(read(t, source, "Makefile"), -1) {
			names = append(names, "make "+m[1])
		}
		return names
	}
	eachRelease(t, "v2", func(t *testing.T, version string) {
		requireAll(t, "Makefile of "+version, "targets", targets(released(t, Source, version)), targets("../../.."))
	})
}
