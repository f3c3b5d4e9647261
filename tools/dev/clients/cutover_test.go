package clients

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const exportableKey = `{"exportable":true,"allow_plaintext_backup":true}`

// cutover is a migration from a real Vault to a node with an installed node's defaults.
type cutover struct {
	t      testing.TB
	dir    string
	source vaultAPI
}

func newCutover(t testing.TB) *cutover {
	c := &cutover{t: t, dir: t.TempDir()}
	c.source = startVault(t, c.dir, "cut")
	if *installed {
		return c
	}

	address := twoFreeAddresses(t)[0]
	nodeDir := filepath.Join(c.dir, "node")
	t.Setenv("CRYPTOSERVE_SERVER", "https://"+address)
	t.Setenv("CRYPTOSERVE_CA", filepath.Join(nodeDir, "ca.pem"))
	t.Setenv("CRYPTOSERVE_TOKEN_FILE", filepath.Join(nodeDir, "owner.token"))

	// A development node would destroy secrets and keys without the waiting period.
	write(t, c.dir, "installed.yaml", "keys:\n  destroy_minimum: 7d\n")
	ready := func() error {
		_, err := execute(c.dir, "cryptoserve", "whoami")
		return err
	}
	serve(t, c.dir, ready, "cryptoserved", "dev", "--vault", "--config", "installed.yaml", "--dir", nodeDir,
		"--listen", address)
	return c
}

// migrationRun is the report of one run, and its cost.
type migrationRun struct {
	Changed       bool
	Secrets, Keys struct{ Copied, Updated, Unchanged int }
	Problems      []struct{ Source, Kind string }

	text    string
	elapsed time.Duration
	process *os.ProcessState
}

// migrate uses a token that expires during a long run unless it is renewed.
func (c *cutover) migrate(wantCode int, flags ...string) migrationRun {
	c.t.Helper()
	token := fmt.Sprint("migration-", time.Now().UnixNano())
	c.source.post("auth/token/create", `{"ttl":"30s","id":"`+token+`"}`)

	var stderr strings.Builder
	cmd := exec.Command("cryptoserve", append([]string{"vault", "migrate", "--output", "json"}, flags...)...)
	cmd.Env = append(os.Environ(), "VAULT_ADDR="+c.source.address, "VAULT_TOKEN="+token)
	cmd.Stderr = &stderr

	began := time.Now()
	out, err := cmd.Output()
	result := migrationRun{text: string(out), elapsed: time.Since(began), process: cmd.ProcessState}
	if code := cmd.ProcessState.ExitCode(); code != wantCode {
		c.t.Fatalf("got exit code %d (%v), want %d:\n%.5000s%s", code, err, wantCode, out, &stderr)
	}
	check(c.t, json.Unmarshal(out, &result))
	return result
}

func (c *cutover) put(name, password string) {
	c.t.Helper()
	value := `{"password":"` + password + `"}`
	if path, versioned := strings.CutPrefix(name, "cut-kv2/"); versioned {
		c.source.post("cut-kv2/data/"+path, `{"data":`+value+"}")
	} else {
		c.source.post(name, value)
	}
}

func (c *cutover) remove(path string) {
	c.t.Helper()
	if status := c.source.call(http.MethodDelete, path, "", nil); status != http.StatusNoContent {
		c.t.Fatalf("DELETE %s returned %d", path, status)
	}
}

// application returns a client of the node that may use everything that was migrated.
func (c *cutover) application() vaultAPI {
	token := shell(c.t, c.dir, "cryptoserve app create cutover --keyless --manage 'cut-*' --grant 'cut-*' "+
		"--read 'cut-kv1/*' --read 'cut-kv2/*' >&2; cryptoserve app token create cutover")

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(c.t, "", os.Getenv("CRYPTOSERVE_CA"))))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	return vaultAPI{c.t, &http.Client{Transport: transport}, os.Getenv("CRYPTOSERVE_SERVER"), strings.TrimSpace(token)}
}

// clientRead is a request whose result should be the same on both servers. It is a POST if it has a body.
type clientRead struct{ item, path, body string }

func (v vaultAPI) results(reads []clientRead) map[clientRead]string {
	results := map[clientRead]string{}
	for _, r := range reads {
		var data struct {
			Password, Plaintext string
			Data                map[string]string
			Version             int `json:"key_version"`
			Metadata            struct {
				Version int
				Labels  map[string]string `json:"custom_metadata"`
			}
		}
		method := http.MethodGet
		if r.body != "" {
			method = http.MethodPost
		}

		results[r] = unreadable
		if v.call(method, r.path, r.body, &data) == http.StatusOK {
			results[r] = fmt.Sprint(data)
		}
	}
	return results
}

// secretReads returns the reads of every version of the named secrets, in both mounts.
func secretReads(names ...string) (reads []clientRead) {
	for _, name := range names {
		reads = append(reads, clientRead{item: "cut-kv1/" + name, path: "cut-kv1/" + name})
		for version := range 5 { // 0 is the current version
			path := fmt.Sprintf("cut-kv2/data/%s?version=%d", name, version)
			reads = append(reads, clientRead{item: "cut-kv2/" + name, path: path})
		}
	}
	return reads
}

// keyReads returns requests to decrypt a new ciphertext of the source, and to encrypt with the same key version.
func (c *cutover) keyReads(names ...string) (reads []clientRead) {
	for _, name := range names {
		encrypted := c.source.post("transit/encrypt/"+name, `{"plaintext":"aGk="}`)
		decrypt := fmt.Sprintf(`{"ciphertext":%q}`, encrypted["ciphertext"])
		encrypt := fmt.Sprintf(`{"plaintext":"aGk=","key_version":%v}`, encrypted["key_version"])

		reads = append(reads, clientRead{"transit/" + name, "transit/decrypt/" + name, decrypt})
		if name != "cut-removed" { // Vault would create it again
			reads = append(reads, clientRead{"transit/" + name, "transit/encrypt/" + name, encrypt})
		}
	}
	return reads
}

// populate fills the source for the trial. Each name says what change does to the item.
func (c *cutover) populate() []clientRead {
	secrets := []string{"same", "dir/changed", "labeled", "deleted", "destroyed", "gone/removed", "recreated"}
	for _, name := range secrets {
		c.put("cut-kv1/"+name, "trial")
		c.put("cut-kv2/"+name, "older")
		c.put("cut-kv2/"+name, "trial")
	}
	c.source.post("cut-kv2/metadata/labeled", `{"custom_metadata":{"team":"web","tier":"1"}}`)

	keys := []string{"cut-same", "cut-rotated", "cut-retired", "cut-removed", "cut-recreated"}
	for _, name := range keys {
		c.source.post("transit/keys/"+name, exportableKey)
		c.source.post("transit/keys/"+name+"/config", `{"deletion_allowed":true}`)
	}
	return append(secretReads(secrets...), c.keyReads(keys...)...)
}

// change makes the source's changes between the trial and the final run.
func (c *cutover) change() []clientRead {
	for _, name := range []string{"gone/removed", "recreated"} {
		c.remove("cut-kv1/" + name)
		c.remove("cut-kv2/metadata/" + name)
	}
	for _, name := range []string{"dir/changed", "added", "recreated"} {
		c.put("cut-kv1/"+name, "final")
		c.put("cut-kv2/"+name, "final")
	}
	c.remove("cut-kv2/data/deleted")
	c.source.post("cut-kv2/destroy/destroyed", `{"versions":[1]}`)
	c.source.post("cut-kv2/metadata/labeled", `{"custom_metadata":{"team":"shop"}}`)

	c.remove("transit/keys/cut-removed")
	c.remove("transit/keys/cut-recreated")
	c.source.post("transit/keys/cut-recreated", exportableKey)
	c.source.post("transit/keys/cut-added", exportableKey)
	c.source.post("transit/keys/cut-rotated/rotate", "{}")
	c.source.post("transit/keys/cut-rotated/config", `{"min_encryption_version":2}`)
	c.source.post("transit/keys/cut-retired/rotate", "{}")
	c.source.post("transit/keys/cut-retired/config", `{"min_decryption_version":2}`)
	return append(secretReads("added"), c.keyReads("cut-rotated", "cut-retired", "cut-recreated", "cut-added")...)
}

// TestCutoverAfterATrial changes the source after a trial. After --update, the report names exactly the items for which
// a client would get another result.
func TestCutoverAfterATrial(t *testing.T) {
	c := newCutover(t)
	reads := c.populate()
	c.migrate(0)

	here := c.application()
	trial := here.results(reads)
	if want := c.source.results(reads); !maps.Equal(trial, want) {
		t.Fatalf("after the trial, clients get\n%v\nwant\n%v", trial, want)
	}

	reads = append(reads, c.change()...)
	final := c.migrate(6, "--update")
	got := here.results(reads)

	differing := map[string]bool{}
	for r, want := range c.source.results(reads) {
		if got[r] != want {
			differing[r.item] = true
		}
	}
	reported := map[string]bool{}
	for _, problem := range final.Problems {
		reported[problem.Source] = true
	}
	want := []string{
		"cut-kv1/gone/removed", "cut-kv2/deleted", "cut-kv2/destroyed", "cut-kv2/gone/removed", "cut-kv2/recreated",
		"transit/cut-recreated", "transit/cut-removed", "transit/cut-retired",
	}
	if names := slices.Sorted(maps.Keys(differing)); !slices.Equal(names, want) || !maps.Equal(differing, reported) {
		t.Errorf("%v differ; want exactly %v to differ and to be reported:\n%s", names, want, final.text)
	}

	// A renumbered secret still has the source's value, and no ciphertext of the trial is lost.
	renumbered := got[clientRead{item: "cut-kv2/recreated", path: "cut-kv2/data/recreated?version=0"}]
	if !strings.Contains(renumbered, "password:final") {
		t.Errorf("the re-created secret is %s, want the final value", renumbered)
	}
	for r, before := range trial {
		if strings.HasPrefix(r.path, "transit/decrypt/") && got[r] != before {
			t.Errorf("%s returns %s, want %s", r.path, got[r], before)
		}
	}

	third := c.migrate(6, "--update")
	if third.Changed || !slices.Equal(third.Problems, final.Problems) {
		t.Errorf("the third run reports\n%s\nwant no change, and the problems of\n%s", third.text, final.text)
	}
	if after := here.results(reads); !maps.Equal(after, got) {
		t.Errorf("after the third run, clients get\n%v\nwant\n%v", after, got)
	}
}
