package appliance_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestOnlyTheKMSPluginLinksGRPC also covers imports through libraries, which TestLayers does not follow.
func TestOnlyTheKMSPluginLinksGRPC(t *testing.T) {
	testenv.Convention(t)
	testenv.Slow(t)
	for program, want := range map[string]bool{
		"appliance/cmd/cryptoserved": false, "tools/cryptoserve": false, "tools/cryptoserve-kms": true,
	} {
		out, err := exec.Command("go", "list", "-deps", module+"/"+program).Output()
		if err != nil {
			t.Fatalf("go list %s: %v", program, err)
		}
		got := slices.ContainsFunc(strings.Fields(string(out)), func(name string) bool {
			return inFolder(name, "google.golang.org/grpc/...") || inFolder(name, "k8s.io/...")
		})
		if got != want {
			t.Errorf("%s links gRPC: %t, want %t", program, got, want)
		}
	}
}
