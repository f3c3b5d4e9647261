package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"cryptoserve/api/credentials"
	"cryptoserve/api/wire"
)

// TestTokenFileProvidesServersAndCA uses a pipe, which can be read only once, while a login to another cluster exists.
func TestTokenFileProvidesServersAndCA(t *testing.T) {
	env := map[string]string{"CRYPTOSERVE_HOME": t.TempDir()}
	a := &app{getenv: func(name string) string { return env[name] }}
	a.files.rule = outputRules["login"]
	if err := a.saveSession(connection{server: "https://other:8443"}, wire.SessionResponse{Token: goodToken}); err != nil {
		t.Fatal(err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	file := credentials.App{RefreshToken: "r", Server: "https://a:8443", Servers: []string{"https://b:8443"}, CA: savedCA()}
	if err := credentials.Encode(w, file); err != nil {
		t.Fatal(err)
	}
	path := fmt.Sprintf("/dev/fd/%d", r.Fd())
	env["CRYPTOSERVE_TOKEN_FILE"] = path
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for _, withToken := range []bool{false, true} {
		c, err := a.connection(withToken)
		if err != nil || c.server != "https://a:8443,https://b:8443" || string(c.ca) != savedCA() || c.saved ||
			(c.app != nil) != withToken {
			t.Errorf("with token %t: server %q, CA %q, error %v", withToken, c.server, c.caFrom, err)
		}
	}

	env["CRYPTOSERVE_TOKEN_FILE"] = filepath.Join(t.TempDir(), "missing.json")
	if _, err := a.connection(true); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing token file: %v", err)
	}
	if c, err := a.connection(false); err != nil || c.server != "https://other:8443" {
		t.Errorf("a command that needs no token: server %q, error %v", c.server, err)
	}
}
