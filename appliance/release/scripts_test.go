package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyFirstInstallationCreatesConfig(t *testing.T) {
	deb := map[string]bool{"configure": true, "configure 1.2.0-1": false}
	rpm := map[string]bool{"1": true, "2": false}
	for _, c := range []struct {
		script  string
		creates map[string]bool // by arguments
	}{{"deb/postinst", deb}, {"rpm/post", rpm}, {"kms/postinstall", deb}, {"kms/postinstall", rpm}} {
		// These replacements confine the script to its working directory.
		script := strings.NewReplacer("systemd-", "true ", "systemctl", "true", "config=/etc/", "config=config.yaml # ",
			"install -m 644 /usr/", `touch "$config" # `).Replace(read(t, "tools/package/"+c.script))
		for args, want := range c.creates {
			cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-c", script, "sh"}, strings.Fields(args)...)...)
			cmd.Dir = t.TempDir()
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%s %s: %v\n%s", c.script, args, err, out)
			}
			if _, err := os.Stat(filepath.Join(cmd.Dir, "config.yaml")); (err == nil) != want {
				t.Errorf("%s %s: created: %t, want %t", c.script, args, err == nil, want)
			}
		}
	}
}
