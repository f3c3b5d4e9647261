// Package clients runs the recipes of the manual's Vault page with unmodified third-party clients.
package clients

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

var programs = flag.String("programs", "", "the directory with cryptoserved and cryptoserve, which 'make test-clients' builds")

var installed = flag.Bool("installed", false, "start no node, and use the one in CRYPTOSERVE_SERVER and CRYPTOSERVE_CA")

const page = "../../../appliance/docs/develop/vault.md"

// commandTimeout only keeps a hung client from blocking the suite.
const commandTimeout = 5 * time.Minute

func TestMain(m *testing.M) {
	flag.Parse()
	code, err := runWithNode(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// runWithNode runs the tests against a development node, unless an installed one is given.
func runWithNode(m *testing.M) (int, error) {
	home, err := os.MkdirTemp("", "clients")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(home) }()
	if *installed {
		return runAgainst(m, home, os.Getenv("CRYPTOSERVE_SERVER"), os.Getenv("CRYPTOSERVE_CA"))
	}
	nodeDir := filepath.Join(home, "node")
	node := exec.Command(filepath.Join(*programs, "cryptoserved"), "dev", "--vault", "--dir", nodeDir, "--listen", "127.0.0.1:0")
	node.Stderr = os.Stderr
	out, err := node.StdoutPipe()
	if err != nil {
		return 0, err
	}
	if err := node.Start(); err != nil {
		return 0, fmt.Errorf("run these tests with 'make test-clients': %w", err)
	}
	defer func() { _ = node.Process.Signal(syscall.SIGTERM); _ = node.Wait() }()
	line, err := bufio.NewReader(out).ReadString('\n')
	address, ready := strings.CutPrefix(strings.TrimSpace(line), "ready ")
	if !ready {
		return 0, fmt.Errorf("the node printed %q instead of its address: %w", line, err)
	}
	go func() { _, _ = io.Copy(io.Discard, out) }()
	if err := os.Setenv("CRYPTOSERVE_TOKEN_FILE", filepath.Join(nodeDir, "owner.token")); err != nil {
		return 0, err
	}
	return runAgainst(m, home, address, filepath.Join(nodeDir, "ca.pem"))
}

// runAgainst runs the tests with environment variables that point the CLI and the clients at a node.
func runAgainst(m *testing.M, home, address, ca string) (int, error) {
	for name, value := range map[string]string{
		"HOME": home, "PATH": *programs + ":" + os.Getenv("PATH"), "LC_ALL": "C.UTF-8",
		"CRYPTOSERVE_SERVER": address, "CRYPTOSERVE_CA": ca,
		"VAULT_ADDR": address, "VAULT_CACERT": ca, "NODE_EXTRA_CA_CERTS": ca,
		// No update checks, and no D-Bus daemon for Vault's keyring library.
		"CHECKPOINT_DISABLE": "1", "DBUS_SESSION_BUS_ADDRESS": "disabled:",
	} {
		if err := os.Setenv(name, value); err != nil {
			return 0, err
		}
	}
	if err := createApplication(home); err != nil {
		return 0, err
	}
	return m.Run(), nil
}

// createApplication runs the page's setup commands, and exports the token that they issue.
func createApplication(dir string) error {
	script, err := findRecipe("Set up", "sh")
	if err != nil {
		return err
	}
	if _, err := execute(dir, "bash", "-euo", "pipefail", "-c", script); err != nil {
		return err
	}
	token, err := os.ReadFile(filepath.Join(dir, "shop.token"))
	if err != nil {
		return err
	}
	return os.Setenv("VAULT_TOKEN", strings.TrimSpace(string(token)))
}

// findRecipe returns the first code block in the given language under a heading of the page.
func findRecipe(heading, language string) (string, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return "", err
	}
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	block := regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(section)
	if block == nil {
		return "", fmt.Errorf("%s has no %s block under %q", page, language, heading)
	}
	return block[1], nil
}

func recipe(t *testing.T, heading, language string) string {
	t.Helper()
	block, err := findRecipe(heading, language)
	check(t, err)
	return block
}

// configuration returns the INI file under a heading, for the node in VAULT_ADDR. Pairs of strings replace further
// placeholders.
func configuration(t *testing.T, heading string, placeholders ...string) string {
	t.Helper()
	return strings.NewReplacer(append(placeholders, "https://keys.example.org:8443", os.Getenv("VAULT_ADDR"),
		"/etc/ssl/cryptoserve-ca.pem", os.Getenv("VAULT_CACERT"))...).Replace(recipe(t, heading, "ini"))
}

// execute runs a program in dir and returns its standard output.
func execute(dir, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", program, err, out, &stderr)
	}
	return string(out), nil
}

func run(t testing.TB, dir, program string, args ...string) string {
	t.Helper()
	out, err := execute(dir, program, args...)
	check(t, err)
	return out
}

func shell(t testing.TB, dir, script string) string {
	t.Helper()
	return run(t, dir, "bash", "-euo", "pipefail", "-c", script)
}

// post sends a request that the client under test cannot send itself, and returns the response.
func post(t *testing.T, path string, body any) string {
	t.Helper()
	encoded, err := json.Marshal(body)
	check(t, err)
	return run(t, "", "curl", "--silent", "--show-error", "--fail-with-body", "--cacert", os.Getenv("VAULT_CACERT"),
		"--header", "X-Vault-Token: "+os.Getenv("VAULT_TOKEN"), "--data", string(encoded), os.Getenv("VAULT_ADDR")+"/v1/"+path)
}

// serve starts a server in dir and waits until ready succeeds. It returns a function that stops the server.
func serve(t testing.TB, dir string, ready func() error, program string, args ...string) (stop func()) {
	t.Helper()
	var log strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &log, &log
	check(t, cmd.Start())
	exited := make(chan struct{})
	go func() { _ = cmd.Wait(); close(exited) }()
	stop = func() { _ = cmd.Process.Signal(syscall.SIGTERM); <-exited }
	t.Cleanup(stop)
	defer time.AfterFunc(commandTimeout, stop).Stop()
	for err := ready(); err != nil; err = ready() {
		select {
		case <-exited:
			t.Fatalf("the server exited before it was ready: %v\n%s", err, &log)
		case <-time.After(100 * time.Millisecond):
		}
	}
	return stop
}

func twoFreeAddresses(t testing.TB) [2]string {
	t.Helper()
	var addresses [2]string
	for i := range addresses {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		defer func() { check(t, l.Close()) }()
		addresses[i] = l.Addr().String()
	}
	return addresses
}

func write(t testing.TB, dir, name, text string) {
	t.Helper()
	check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
}

func read(t testing.TB, dir, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	check(t, err)
	return string(data)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T string | []byte](t *testing.T, got T, want string) {
	t.Helper()
	if string(got) != want {
		t.Fatalf("got %q, want %q", got, want)
	}
}
