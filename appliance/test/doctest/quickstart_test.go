//go:build e2e

package doctest

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/appliance/test/programs"
)

// TestQuickStart follows the README in a fresh copy of the repository. Only the port and the home directory differ.
func TestQuickStart(t *testing.T) {
	clone, address := t.TempDir(), programs.FreeAddress(t)
	shell(t, root, `git ls-files -z | tar -c --null -T - | tar -x -C "$1"`, clone)
	t.Setenv("CRYPTOSERVE_HOME", t.TempDir())
	t.Setenv("PIP_NO_INDEX", "1") // the README installs the dependencies from Debian
	printed := makeRun(t, clone, address)
	readme := strings.ReplaceAll(read(t, clone, "README.md"), "127.0.0.1:8443", address)
	blocks := func(language string) (code []string) {
		for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(readme, -1) {
			code = append(code, m[1])
		}
		return code
	}
	sh, python := blocks("sh"), blocks("python")
	if len(sh) != 4 || len(python) != 1 {
		t.Fatalf("the README has %d shell and %d Python blocks, want 4 and 1", len(sh), len(python))
	}

	if out := shell(t, clone, sh[0]); !strings.Contains(out, `{"plaintext":"aGVsbG8="`) {
		t.Errorf("curl did not round-trip the plaintext:\n%s", out)
	}

	if out := shell(t, clone, sh[1]); !strings.Contains(out, `"vault:v1:`) {
		t.Errorf("the Vault-compatible API returned no ciphertext:\n%s", out)
	}

	must(t, os.WriteFile(filepath.Join(clone, ".dev/hello.py"), []byte(python[0]), 0o600))
	if out := shell(t, clone, sh[2]); !strings.HasSuffix(out, "b'hello'\n") {
		t.Errorf("the Python example printed:\n%s", out)
	}

	if out := shell(t, clone, sh[3]); !regexp.MustCompile(`(?s)VERIFIED.*TAMPERED.*caught`).MatchString(out) {
		t.Errorf("the audit example must verify the export and then detect the change:\n%s", out)
	}

	checkSDKPages(t, clone, address)
	followDeveloperPath(t, clone)

	if !strings.Contains(readme, "<"+printed["Console"]+">") || !strings.Contains(readme, "`"+printed["User"]+"`") {
		t.Errorf("the README does not name the console %s and the user %s", printed["Console"], printed["User"])
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(t, clone, ".dev/ca.pem")))
	jar, err := cookiejar.New(nil)
	must(t, err)
	browser := http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	defer browser.CloseIdleConnections()
	form := url.Values{"username": {printed["User"]}, "password": {printed["Password"]}}
	response, err := browser.PostForm(printed["Console"]+"sign-in", form)
	for tries := 0; err == nil && response.StatusCode == http.StatusTooManyRequests && tries < 30; tries++ {
		response.Body.Close()
		time.Sleep(time.Second) // the CLI has just logged in as this user; see limit.MinAttemptInterval
		response, err = browser.PostForm(printed["Console"]+"sign-in", form)
	}
	must(t, err)
	defer response.Body.Close()
	if at := response.Request.URL.String(); response.StatusCode != http.StatusOK || at != printed["Console"] {
		t.Errorf("the console login ended at %s with %s, want the dashboard", at, response.Status)
	}
}

// checkSDKPages runs the login command of the SDK pages, and then the first Python example. TestGoPrograms in package
// systemtest runs the Go examples.
func checkSDKPages(t *testing.T, clone, address string) {
	t.Helper()
	page := read(t, clone, manual+"develop/python-sdk.md")
	login := regexp.MustCompile(`cryptoserve login .*`).FindString(page)
	if login == "" || !strings.Contains(read(t, clone, manual+"develop/go-sdk.md"), login) {
		t.Fatal("the Python and Go pages must show the same login command")
	}

	afterMakeRun := strings.NewReplacer(tutorialAddress, address, "node/", ".dev/")
	shell(t, clone, "bin/"+afterMakeRun.Replace(login))
	shell(t, clone, `.dev/venv/bin/python -c "$1"`, regexp.MustCompile("(?s)```python\n(.*?)```").FindStringSubmatch(page)[1])
}

// makeRun starts `make run` and returns the login that it prints, by label. It fails the test on a logged warning.
func makeRun(t *testing.T, dir, address string) map[string]string {
	t.Helper()
	cmd := exec.Command("make", "run", "LISTEN="+address)
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Setpgid: true}
	cmd.Stdout = programs.ToLines()
	cmd.Stderr = cmd.Stdout
	node := programs.StartUntilCleanup(t, cmd, syscall.SIGINT) // Ctrl-C
	field := regexp.MustCompile(`^ +(Console|User|Password): +(\S+)$`)
	printed := map[string]string{}
	for len(printed) < 3 {
		line, err := node.AwaitLine(0, "")
		if err != nil {
			t.Fatalf("make run printed no login: %v", err)
		}
		if m := field.FindStringSubmatch(line); m != nil {
			printed[m[1]] = m[2]
			continue
		}
		t.Log(line)
		if strings.Contains(line, "WARN") || strings.Contains(line, "ERROR") {
			t.Error("a development node must start without warnings")
		}
	}
	return printed
}

func shell(t *testing.T, dir, script string, args ...string) string {
	t.Helper()
	cmd := exec.Command("bash", append([]string{"-euo", "pipefail", "-c", script, "bash"}, args...)...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func read(t *testing.T, dir, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(dir, name))
	must(t, err)
	return string(content)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
