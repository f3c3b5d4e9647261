package systemtest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/tools/dev/testenv"
)

// tourTimeout is far above what the tour takes.
const tourTimeout = 3 * time.Minute

// freePorts returns the first of six free ports in a row.
func freePorts(t testing.TB) int {
	t.Helper()
	port, err := programs.FreePorts(6)
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// TestClusterTour runs the script from the README on three nodes with separate HSMs. It covers decryption
// on another node, leader failover without failed encryptions, and revocation while a node is paused.
func TestClusterTour(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	bin := filepath.Dir(cliPath(t))
	ctx, cancel := context.WithTimeout(t.Context(), tourTimeout)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "nodes")
	c := exec.CommandContext(ctx, "../../../tools/cluster.sh", dir)
	c.Env = append(os.Environ(), "CRYPTOSERVE_BIN="+bin, fmt.Sprintf("CLUSTER_PORT=%d", freePorts(t)), "CLUSTER_EXEC=tools/cluster-tour.sh "+dir)
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	// The script stops its nodes on SIGTERM; SIGKILL would leave them running.
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGTERM) }
	c.WaitDelay = 20 * time.Second
	out, err := c.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(out), "server warning") {
		t.Error("the development cluster printed a warning")
	}
	if !strings.Contains(string(out), "all checks passed") {
		t.Error("the tour did not come to its end")
	}
}
