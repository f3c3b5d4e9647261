package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestStartHint(t *testing.T) {
	config := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(config, []byte("data_dir: /srv/node\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct{ setup, config, want string }{
		{"/srv/node/setup.json", config, "systemctl start"},
		{"/srv/other/setup.json", config, "--config FILE"},
		{defaultSetupPath, config + ".missing", "--config FILE"},
	} {
		if got := startHint(t.Context(), c.setup, c.config); !strings.Contains(got, c.want) {
			t.Errorf("%s with %s: got %q, want %q in it", c.setup, c.config, got, c.want)
		}
	}
}
