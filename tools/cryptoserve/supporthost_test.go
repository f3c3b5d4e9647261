package main

import (
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestBundleHasHostPartsOnlyOfTheSelectedNode(t *testing.T) {
	dir := t.TempDir()
	config, setup := filepath.Join(dir, "config.yaml"), filepath.Join(dir, "setup.json")
	for path, text := range map[string]string{
		config: "version: 1\n",
		setup:  `{"server": "https://node-1:8443", "address": "192.0.2.1:8443", "certificate": "unused"}`,
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	env := map[string]string{"CRYPTOSERVE_SETUP": setup, "CRYPTOSERVE_HOME": filepath.Join(dir, "home")}
	for _, c := range []struct {
		server, config string
		want           bool
	}{
		{"", "", true},
		{"https://node-1:8443", "", true},
		{"https://192.0.2.1:8443", "", true},
		{"https://localhost:8443", "", true},
		{"https://node-2:8443,https://node-1:8443", "", true},
		{"https://localhost:9443", "", false},
		{"https://node-2:8443", "", false},
		{"https://node-2:8443", config, true},
	} {
		a := &app{server: c.server, stderr: io.Discard, getenv: func(name string) string { return env[name] }}
		sources, err := a.hostSources(t.Context(), c.config, "")
		if err != nil || (len(sources) > 0) != c.want {
			t.Errorf("%+v: got %d parts, %v", c, len(sources), err)
		}
	}
}
