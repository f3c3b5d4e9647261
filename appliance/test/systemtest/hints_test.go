//go:build !race

package systemtest

import (
	"errors"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/api/sdk"
	"cryptoserve/tools/dev/testenv"
)

// hintReader follows hints in a shell. A developer is logged in.
type hintReader struct {
	t   *testing.T
	dir string
}

// run runs a script as the developer.
func (h hintReader) run(script string) string {
	h.t.Helper()
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", script)
	cmd.Dir = h.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		h.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func (h hintReader) runAsOwner(script string) {
	h.t.Helper()
	h.run("export CRYPTOSERVE_TOKEN_FILE=node/owner.token\n" + script)
}

// find returns the pattern's first group.
func (h hintReader) find(pattern, text string) string {
	h.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		h.t.Fatalf("%s is not in: %s", pattern, text)
	}
	return found[1]
}

func (h hintReader) encrypt(cfg sdk.Config, context string) error {
	app, err := sdk.Open(h.t.Context(), cfg)
	if err != nil {
		return err
	}
	defer app.Client().CloseIdleConnections()
	_, err = app.Encrypt(h.t.Context(), context, []byte("hello"))
	return err
}

// failure returns the message of an error that must also occur after a restart of the application.
func (h hintReader) failure(cfg sdk.Config, context string, want error) string {
	h.t.Helper()
	var err error
	for range 2 {
		if err = h.encrypt(cfg, context); !errors.Is(err, want) {
			h.t.Fatalf("got %v, want %v", err, want)
		}
	}
	return err.Error()
}

const appCommand = `'(cryptoserve app [^']+)'`

// TestHints runs the commands that the Go SDK and the console suggest, as the role that they name.
func TestHints(t *testing.T) {
	testenv.Slow(t)
	h := hintReader{t, t.TempDir()}
	d := dev(t, filepath.Join(h.dir, "node"), "--audit", "relaxed")
	t.Setenv("PATH", filepath.Dir(cliPath(t))+":"+os.Getenv("PATH"))
	t.Setenv("CRYPTOSERVE_HOME", filepath.Join(h.dir, "home"))
	t.Setenv("CRYPTOSERVE_SERVER", d.url)
	t.Setenv("CRYPTOSERVE_CA", filepath.Join(h.dir, "node", "ca.pem"))
	t.Setenv("CRYPTOSERVE_TOKEN", "")
	t.Setenv("CRYPTOSERVE_TOKEN_FILE", "")
	h.savedApplications()

	h.runAsOwner(`echo 'a long test passphrase' >password
		cryptoserve user create dana --role developer --password-file password`)
	h.run("cryptoserve login --user dana --password-stdin <password")
	h.missingGrants()
	h.revocations()
	h.consolePages(browse(t, d, h.find(`"token": "(.+)"`, h.run("cat home/credentials.json"))), browse(t, d, d.file("owner.token")))
	for _, kind := range []*sdk.Kind{sdk.ErrKeyState, sdk.ErrAlgorithmNotApproved, sdk.ErrUnavailable} {
		h.run(strings.ReplaceAll(h.find(`'(cryptoserve [^']+)'`, kind.Advice()), "NAME", "user-pii"))
	}
}

func (h hintReader) savedApplications() {
	h.runAsOwner("cryptoserve app create 'my shop' --grant user-pii --save")
	noError(h.t, h.encrypt(sdk.Config{Name: "my shop"}, "user-pii"))
	cfg := sdk.Config{Name: "my shop", Environment: "production", Contexts: []string{"general", "user-pii"}}
	err := h.encrypt(cfg, "user-pii")
	if err == nil {
		h.t.Fatal("used the credential of another environment")
	}
	h.runAsOwner(h.find(`administrator run '(.+)' here`, err.Error()))
	noError(h.t, h.encrypt(cfg, "user-pii"))
}

func (h hintReader) missingGrants() {
	cfg := sdk.Config{Name: "my-service", Team: "platform", Environment: "development"}
	for _, step := range []struct {
		added []string
		used  string
	}{{[]string{"user-pii"}, "user-pii"}, {[]string{"general", "payment-data"}, "payment-data"}, {nil, "default"}} {
		cfg.Contexts = append(cfg.Contexts, step.added...)
		h.runAsOwner(h.find(appCommand, h.failure(cfg, step.used, sdk.ErrForbidden)))
		noError(h.t, h.encrypt(cfg, step.used))
	}
}

func (h hintReader) revocations() {
	cfg := sdk.Config{Name: "job"}
	noError(h.t, h.encrypt(cfg, "default"))
	for _, c := range []struct{ action, program, fix string }{
		{"revoke", "", appCommand},
		{"disable", "CRYPTOSERVE_TOKEN_FILE=node/owner.token ", `'(cryptoserve app enable [^']+)'`},
		{"delete", "rm ", `remove (\S+)$`},
	} {
		h.runAsOwner("cryptoserve app " + c.action + " job --yes")
		h.run(c.program + h.find(c.fix, h.failure(cfg, "default", sdk.ErrUnauthenticated)))
		if c.action == "delete" { // without its file, the SDK tries to register
			h.run(h.find(appCommand, h.failure(cfg, "default", sdk.ErrConflict)))
		}
		noError(h.t, h.encrypt(cfg, "default"))
	}
}

func (h hintReader) consolePages(developer, owner *browser) {
	page := func(b *browser, path string) string { _, text := b.open("/console/"+path, nil); return text }
	example := func(text string) string {
		return html.UnescapeString(h.find(`<pre[^>]*><code>([^<]*cryptoserve [^<]+)`, text))
	}
	created, _ := developer.submit("/console/do/create-application/", "name", "till", "contexts", "general")
	id := h.find(`(app_till_[0-9a-f]{16})`, created)
	file := html.UnescapeString(downloadLinks.FindStringSubmatch(created)[1])
	h.run("echo " + file + " | base64 -d > till.json\necho hello | cryptoserve encrypt --context general --token-file till.json")
	h.run(example(page(developer, "applications/"+id)) + "\necho hello | cryptoserve encrypt --context general")
	if out := h.run(example(page(developer, "contexts/general"))); !strings.HasSuffix(out, "hello\n") {
		h.t.Errorf("the example of a context does not decrypt: %s", out)
	}
	h.runAsOwner(example(page(owner, "contexts/user-pii")))

	restricted := page(developer, "contexts/user-pii")
	h.runAsOwner(strings.ReplaceAll(h.find(appCommand, html.UnescapeString(restricted)), "APPLICATION", id))
	h.run(strings.ReplaceAll(example(restricted), "FILE", "secrets/"+id+".json"))
}
