//go:build e2e

package browsertest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/appliance/test/programs"
)

var (
	axeFile  = flag.String("axe", "", "the file axe.min.js, which finds what people with disabilities stumble over; from tools/dev/axe.sh")
	pictures = flag.String("pictures", "", "a folder for the pictures of all pages")
)

// stepTimeout is far above what anything here takes: it ends a test that hangs.
var stepTimeout time.Duration

func init() {
	flag.DurationVar(&stepTimeout, "step-timeout", 5*time.Minute, "how long to wait for one step")
}

// site is a cluster of three nodes on this machine, and its programs.
type site struct {
	t         *testing.T
	bin, dir  string
	firstPort int // of six: three API ports and three cluster ports
}

// newSite starts the nodes and ends them with the test.
func newSite(t *testing.T) *site {
	t.Helper()
	s := emptySite(t)
	config := filepath.Join(t.TempDir(), "config.yaml")
	text := fmt.Sprintf("version: 1\nnames: [%s, localhost, 127.0.0.1]\nsign_in: { base_url: %q }\n", siteName, s.named())
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c := exec.Command("../../../tools/cluster.sh", s.dir)
	c.Env = append(os.Environ(), "CRYPTOSERVE_BIN="+s.bin, fmt.Sprintf("CLUSTER_PORT=%d", s.firstPort), "CLUSTER_CONFIG="+config)
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Stdout = programs.ToLines()
	cluster := programs.StartUntilCleanup(t, c, syscall.SIGTERM)
	if _, err := cluster.AwaitLine(stepTimeout, "Three nodes run"); err != nil {
		t.Fatal(err)
	}
	return s
}

// emptySite is a site on which nothing runs yet.
func emptySite(t *testing.T) *site {
	t.Helper()
	if *axeFile == "" {
		t.Fatal("-axe is missing: run this test with 'make test-browser'")
	}
	s := &site{t: t, bin: t.TempDir(), dir: filepath.Join(t.TempDir(), "nodes")}
	for _, program := range []string{programs.Daemon, programs.CLI} {
		if _, err := programs.Build(s.bin, program); err != nil {
			t.Fatal(err)
		}
	}
	var err error
	if s.firstPort, err = programs.FreePorts(6); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// siteName is a name of the site that only the browsers of the tests know.
const siteName = "keys.example.test"

// named is the address of the first node by the name of the site, where passkeys work.
func (s *site) named() string { return fmt.Sprintf("https://%s:%d", siteName, s.firstPort) }

// url is the address of the API of a node.
func (s *site) url(node int) string { return "https://" + s.address(node-1) }

func (s *site) address(port int) string { return fmt.Sprintf("127.0.0.1:%d", s.firstPort+port) }

// runCLI runs the CLI with an access token and returns its output.
func (s *site) runCLI(token, stdin string, args ...string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), stepTimeout)
	defer cancel()
	c := exec.CommandContext(ctx, filepath.Join(s.bin, "cryptoserve"), args...)
	c.Env = append(os.Environ(), "CRYPTOSERVE_SERVER="+s.url(2), "CRYPTOSERVE_CA="+filepath.Join(s.dir, "1", "ca.pem"), "CRYPTOSERVE_TOKEN_FILE="+token)
	c.Stdin = strings.NewReader(stdin)
	var failure strings.Builder
	c.Stderr = &failure
	out, err := c.Output()
	if err != nil {
		s.t.Fatalf("cryptoserve %s: %v: %s", strings.Join(args, " "), err, failure.String())
	}
	return strings.TrimSpace(string(out))
}

// owner is the token that the first node gave to whoever started it.
func (s *site) owner() string { return filepath.Join(s.dir, "1", "owner.token") }
