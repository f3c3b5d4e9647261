//go:build e2e

package doctest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/appliance/test/programs"
)

const tutorialAddress = "127.0.0.1:18443"

var (
	// developerPath lists the pages that share the tutorial's terminal. The SDKs' tests run the pages that follow them.
	developerPath = []string{"start/tutorial.md", "develop/rest-api.md", "develop/credentials.md"}

	// needsReader matches the commands that prompt, download a program or have a placeholder.
	needsReader = regexp.MustCompile(`(?m)^ *(olga invitation accept |npx |.* KEY$).*`)

	// deniedOnPurpose lists the commands with which the tutorial shows a denial.
	deniedOnPurpose = []string{
		"cryptoserve decrypt --context cards card.enc",
		"cryptoserve encrypt --context cards --token-file till.json",
		"cryptoserve decrypt --context cards --token-file till.json card.enc",
	}

	failedCommand = regexp.MustCompile(`(?m)^failed: (.*)`)
)

// followDeveloperPath runs the pages' commands in one shell, with the programs that are built in clone.
func followDeveloperPath(t *testing.T, clone string) {
	t.Helper()
	address := programs.FreeAddress(t)

	var blocks []string
	for _, name := range developerPath {
		page := strings.ReplaceAll(read(t, clone, manual+name), tutorialAddress, address)
		for _, block := range Blocks(page) {
			if block.Language == "" || block.Language == "sh" {
				blocks = append(blocks, needsReader.ReplaceAllString(block.Code, ""))
			}
		}
	}

	home := t.TempDir()
	terminal := func(script string) *exec.Cmd {
		cmd := exec.Command("bash", "-c", script)
		cmd.Env = append(os.Environ(), "HOME="+home, "CRYPTOSERVE_HOME="+filepath.Join(home, ".cryptoserve"),
			fmt.Sprintf("PATH=%s/bin:%s", clone, os.Getenv("PATH")))
		return cmd
	}

	first := terminal(blocks[0])
	first.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	first.Stdout = programs.ToLines()
	_, err := programs.StartUntilCleanup(t, first, syscall.SIGINT).AwaitLine(0, "ready")
	must(t, err)

	const reportFailures = `trap 'printf "\nfailed: %s\n" "$BASH_COMMAND"' ERR` + "\n"
	out, err := terminal(reportFailures + strings.Join(blocks[1:], "\n")).CombinedOutput()

	var failed []string
	for _, match := range failedCommand.FindAllStringSubmatch(string(out), -1) {
		failed = append(failed, match[1])
	}
	if err != nil || !slices.Equal(failed, deniedOnPurpose) {
		t.Fatalf("the developer's path: %v; these commands failed: %q, want %q\n%s", err, failed, deniedOnPurpose, out)
	}

	// curl also succeeds if the node returns an error.
	if !strings.Contains(string(out), `{"plaintext":"aGVsbG8="`) || strings.Contains(string(out), `"retryable"`) {
		t.Errorf("a request of the REST API's page failed:\n%s", out)
	}
}
