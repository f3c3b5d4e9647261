//go:build e2e

package browsertest

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
)

// Ports of TestREADME, relative to site.firstPort. The cluster has the first six.
const (
	readmeMetricsPort = 6
	readmeKMIPPort    = 7
	readmeNodePort    = 8
	readmePortStep    = 10 // between the nodes' metrics or KMIP ports; see tools/cluster.sh
)

// newcomer follows the README in a copy of the repository, which is site.dir.
type newcomer struct {
	*site

	readme  string
	b       *browser
	printed map[string]string // by the running make target, keyed by each line's first word
}

// TestREADME performs the README's demonstrations twice, with a browser that verifies certificates. Only the ports and
// the home directory differ. 'make test' is only looked up.
func TestREADME(t *testing.T) {
	n := newNewcomer(t)
	n.findTargets()

	for round := range 2 {
		node := n.startTarget("run")
		n.openConsole(round == 0)
		n.runQuickStart()
		n.requireHealthy()
		n.must(node.Stop(syscall.SIGINT))

		cluster := n.startTarget("cluster")
		n.openConsole(round == 0)
		n.takeTour()
		n.restartCluster()
		n.openProcedures()
		n.enablePorts()
		n.requireHealthy()
		n.sealAndUnseal()
		n.must(cluster.Stop(syscall.SIGINT))
	}

	n.build()
}

func newNewcomer(t *testing.T) *newcomer {
	t.Helper()
	first, err := programs.FreePorts(3 * readmePortStep)
	n := &newcomer{site: &site{t: t, dir: t.TempDir(), firstPort: first}}
	n.must(err)

	t.Setenv("CLUSTER_PORT", strconv.Itoa(first))
	t.Setenv("CRYPTOSERVE_HOME", t.TempDir())
	t.Setenv("PIP_NO_INDEX", "1") // the README installs the dependencies from Debian

	root, err := filepath.Abs("../../..")
	n.must(err)
	n.shell(fmt.Sprintf("(cd %q && git ls-files -z | tar -c --null -T -) | tar -x", root))
	n.readme = strings.ReplaceAll(n.shell("cat README.md"), "127.0.0.1:8443", n.address(readmeNodePort))

	n.b = newBrowser(t, startChromiumWith(t), "")
	return n
}

// findTargets requires that 'make help' lists every target that the README names.
func (n *newcomer) findTargets() {
	help := n.shell("make help")
	for target := range strings.FieldsSeq(n.quoted(`\bmake ([a-z0-9-]+)`)) {
		if !strings.Contains(help, "make "+target+" ") {
			n.t.Errorf("'make help' does not list the target %s", target)
		}
	}
}

// build builds the optimized server, which may take longer than stepTimeout.
func (n *newcomer) build() {
	out, err := exec.CommandContext(n.t.Context(), "make", "-C", n.dir, "build").CombinedOutput()
	if err != nil {
		n.t.Fatalf("make build: %v\n%s", err, out)
	}
}

// startTarget starts a make target, and waits until it has printed its credentials.
func (n *newcomer) startTarget(target string) *programs.Process {
	cmd := exec.Command("make", target, "LISTEN="+n.address(readmeNodePort))
	cmd.Dir = n.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Stdout = programs.ToLines()
	process := programs.StartUntilCleanup(n.t, cmd, syscall.SIGINT)

	n.printed = map[string]string{}
	for _, label := range []string{"Console:", "User:", "Password:", "export"} {
		rest, err := process.AwaitLine(0, "  "+label)
		n.must(err)
		n.printed[label] = strings.TrimSpace(rest)
	}
	return process
}

// shell runs a script with the printed credentials, and returns its standard output.
func (n *newcomer) shell(script string) string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), stepTimeout)
	defer cancel()

	var failure strings.Builder
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir = n.dir
	cmd.Env = append(os.Environ(), strings.Fields(n.printed["export"])...)
	cmd.Stderr = &failure

	out, err := cmd.Output()
	if err != nil {
		n.t.Fatalf("%s: %v\n%s%s", script, err, out, &failure)
	}
	return string(out)
}

// requireOutput runs a script whose output must match a pattern.
func (n *newcomer) requireOutput(script, pattern string) {
	n.t.Helper()
	out := n.shell(script)
	if !regexp.MustCompile(pattern).MatchString(out) || strings.Contains(out, "Unknown") {
		n.t.Errorf("%s: want %s and nothing unknown, got:\n%s", script, pattern, out)
	}
}

// quoted returns the first group of each match in the README, one per line.
func (n *newcomer) quoted(pattern string) string {
	var lines []string
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(n.readme, -1) {
		lines = append(lines, match[1])
	}
	return strings.Join(lines, "\n")
}

// acceptCertificate opens the console, requires the browser's warning, and proceeds to a page with the given text.
func (b *browser) acceptCertificate(text string) {
	b.t.Helper()
	b.waitFor("the certificate warning", func() bool {
		err := chromedp.Do(b.ctx, chromedp.Navigate(b.url+"/console/"))
		return err != nil && strings.Contains(err.Error(), "ERR_CERT_") // the protocol reports the code as text
	})

	const proceed = `document.readyState === "complete" && !document.querySelector("#proceed-link").click()`
	b.waitFor("the link to proceed", func() bool {
		clicked, _ := chromedp.Run(b.ctx, chromedp.Evaluate[bool](proceed)) // fails while a page loads
		return clicked || b.shows(text)
	})
	b.awaitText(text)
}

// openConsole logs in. The two consoles share a host, so each replaces the other's session cookie.
func (n *newcomer) openConsole(firstVisit bool) {
	n.b.url = strings.TrimSuffix(n.printed["Console:"], "/console/")
	if firstVisit {
		n.b.acceptCertificate("Sign in")
	}

	n.b.reopenUntil("/console/", "Sign in")
	n.b.signIn(n.printed["User:"], n.printed["Password:"], "HSM status")
	n.requireHealthy()
}

// requireHealthy waits until there are no findings, and then reads every sidebar page.
func (n *newcomer) requireHealthy() {
	until(n.t, "a status without findings", func() bool {
		var status wire.Cluster
		n.must(json.Unmarshal([]byte(n.shell("bin/cryptoserve cluster status --json")), &status))

		for _, f := range status.Health.Findings {
			n.t.Log(f.Detail)
		}
		return len(status.Health.Findings) == 0
	})

	n.b.reopenUntil("/console/", "HSM status")
	paths := n.b.each("nav.sidebar a", "e.pathname")
	if len(paths) == 0 {
		n.t.Fatal("the sidebar has no links")
	}
	for _, path := range paths {
		n.b.open(path)
		n.b.forbidText("Unknown")
	}
}

func (n *newcomer) takeTour() {
	const inventory = `bin/cryptoserve app list --json | grep -oE 'app_(demo|tour)[^"]*'
bin/cryptoserve key versions --context user-pii | wc -l
bin/cryptoserve cluster status --json | grep -E '^  "(leader|can_fail)"'`
	before := n.shell(inventory)

	n.requireOutput(n.quoted("`(tools/[^`]+)`"), "all checks passed")

	if after := n.shell(inventory); after != before {
		n.t.Errorf("the tour changed the cluster from\n%s\nto\n%s", before, after)
	}
}

func (n *newcomer) restartCluster() {
	n.b.openProcedure("Rolling restart")
	n.b.choose("Run checks")
	n.b.press("Start restart")
	n.b.awaitText("The rolling restart is complete.")
}

// openProcedures opens the procedures that cannot finish without another release or host.
func (n *newcomer) openProcedures() {
	for _, title := range []string{"Upgrade", "Replace a node"} {
		n.b.openProcedure(title)
		n.b.requireTitle(title)
		n.b.forbidText("Unknown")
	}
}

// enablePorts enables metrics and KMIP, and connects to both on every node.
func (n *newcomer) enablePorts() {
	n.shell(fmt.Sprintf("bin/cryptoserve cluster settings set --yes metrics.listen=%s kmip.listen=%s",
		n.address(readmeMetricsPort), n.address(readmeKMIPPort)))

	const curl = `curl -sS --retry 30 --retry-delay 1 --retry-all-errors --cacert "$CRYPTOSERVE_CA" `
	for node := range 3 {
		offset := node * readmePortStep
		n.requireOutput(curl+"https://"+n.address(readmeMetricsPort+offset)+"/metrics", "cryptoserve_")
		n.requireOutput(curl+"-i http://"+n.address(readmeKMIPPort+offset), "^HTTP/") // the port also serves the CRL
	}
}

// sealAndUnseal accepts the temporary certificate of each sealed node. Afterward, the first exception applies again.
func (n *newcomer) sealAndUnseal() {
	b := n.b
	b.open("/console/nodes")
	b.choose("Seal cluster")
	b.submit("Seal cluster")

	for node := 1; node <= 3; node++ {
		var setup struct{ Code string }
		until(n.t, "the setup code", func() bool {
			content, err := os.ReadFile(filepath.Join(n.dir, ".cluster", strconv.Itoa(node), "setup.json"))
			return err == nil && json.Unmarshal(content, &setup) == nil && setup.Code != ""
		})

		b.url = n.url(node)
		b.acceptCertificate("Unseal node")
		b.fillIn("code", setup.Code)
		b.choose("Unseal node")
		b.requireTitle("The node is unsealed")
	}

	b.url = n.url(1)
	b.reopenUntil("/console/", "HSM status")
	n.requireHealthy()
}

// runQuickStart runs all shell blocks in one shell, so that each inherits the variables of those before it.
func (n *newcomer) runQuickStart() {
	program := n.quoted("(?s)```python\n(.*?)```")
	n.must(os.WriteFile(filepath.Join(n.dir, ".dev", "hello.py"), []byte(program), 0o600))

	n.requireOutput(n.quoted("(?s)```sh\n(.*?)```"),
		`(?s)"plaintext":"aGVsbG8=".*vault:v1:.*b'hello'.*VERIFIED.*TAMPERED.*caught`)
}
