package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestVMUpgradeKeepsTheMachine runs the scripts of the package cryptoserve-vm in a directory that stands for the root.
func TestVMUpgradeKeepsTheMachine(t *testing.T) {
	const prepare = `defaults=usr/share/cryptoserve-vm
		mkdir -p etc $defaults/etc
		echo original >etc/setting
		sha256sum etc/setting >$defaults/1.4.0.sha256
		upgrade() { echo "$1" >$defaults/etc/setting; "$SCRIPTS/update-etc.sh" .; }
		`

	scripts, err := filepath.Abs("../../tools/package/vm/static/usr/lib/cryptoserve-vm")
	if err != nil {
		t.Fatal(err)
	}

	for name, script := range map[string]string{
		"unedited setting":      `upgrade second; upgrade third; grep -x third etc/setting`,
		"edited in 1.4.0":       `echo mine >etc/setting; upgrade second; grep -x mine etc/setting`,
		"edited after adoption": `upgrade second; echo mine >etc/setting; upgrade third; grep -x mine etc/setting`,
		"deleted setting":       `rm etc/setting; upgrade second; test ! -e etc/setting`,
		"linked setting":        `mv etc/setting mine; ln -s ../mine etc/setting; upgrade second; test -L etc/setting`,
		"new setting":           `echo new >$defaults/etc/added; upgrade second; grep -x new etc/added`,
		"host keys":             `echo mine >ssh_host_rsa_key; "$SCRIPTS/host-keys.sh" .; test "$(cat ssh_host_*)" = mine`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			cmd := exec.CommandContext(t.Context(), "bash", "-exc", prepare+script)
			cmd.Dir = t.TempDir()
			cmd.Env = append(os.Environ(), "SCRIPTS="+scripts)

			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("want every command to succeed: %v\n%s", err, out)
			}
		})
	}
}
