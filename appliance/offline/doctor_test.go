package offline

import (
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/appliance/config"
)

func TestDoctorTellsANewHostFromAMissingDisk(t *testing.T) {
	empty := t.TempDir()

	for dataDir, want := range map[string]string{
		empty:                             "notice audit disk: not checked",
		filepath.Join(empty, "unmounted"): "FAIL   data disk: ",
	} {
		var out strings.Builder
		d := &diagnosis{out: &out}

		d.disks(&config.Config{DataDir: dataDir})

		if !strings.Contains(out.String(), want) {
			t.Errorf("%s: got\n%swant %q", dataDir, &out, want)
		}
	}
}
