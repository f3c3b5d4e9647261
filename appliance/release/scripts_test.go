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

// Every package, archive and image is built by build.sh.
func TestPackagesAreNotBuiltWithAVulnerableToolchain(t *testing.T) {
	for toolchain, rejected := range map[string]bool{
		"go1.27rc2": true, "go1.27.0": true, "go1.27.1": true, "go1.27.1 X:jsonv2": true, "go1.27.1-X:jsonv2": true,
		"go1.26.4": false, "go1.26.8": false, "go1.27.2": false, "go1.27.10": false, "go1.28.0": false,
	} {
		// The fake toolchain fails to build anything.
		dir := t.TempDir()
		fake := "#!/bin/sh\n[ \"$*\" = 'env GOVERSION' ] && echo '" + toolchain + "' && exit\necho started the build\nexit 1\n"
		if err := os.WriteFile(filepath.Join(dir, "go"), []byte(fake), 0o700); err != nil {
			t.Fatal(err)
		}

		cmd := exec.CommandContext(t.Context(), "../../tools/package/build.sh", "9.9.9", filepath.Join(dir, "dist"), "all")
		cmd.Env = append(os.Environ(), "GO="+filepath.Join(dir, "go"), "SOURCE_DATE_EPOCH=1")
		out, _ := cmd.CombinedOutput()

		explained := strings.Contains(string(out), "CVE-2026-97032")
		started := strings.Contains(string(out), "started the build")
		if explained != rejected || started == rejected {
			t.Errorf("%s: want rejected = %t, got:\n%s", toolchain, rejected, out)
		}
	}
}
