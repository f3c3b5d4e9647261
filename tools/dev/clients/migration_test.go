package clients

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// vaultAPI calls Vault or the appliance.
type vaultAPI struct {
	t              testing.TB
	client         *http.Client
	address, token string
}

// call decodes the response's data into out, which may be nil, and returns the status.
func (v vaultAPI) call(method, path, body string, out any) int {
	v.t.Helper()
	request, err := http.NewRequest(method, v.address+"/v1/"+path, strings.NewReader(body))
	check(v.t, err)
	request.Header.Set("X-Vault-Token", v.token)
	response, err := v.client.Do(request)
	check(v.t, err)
	defer func() { check(v.t, response.Body.Close()) }()
	if out != nil {
		decoder := json.NewDecoder(response.Body)
		decoder.UseNumber()
		check(v.t, decoder.Decode(&struct{ Data any }{out}))
	}
	_, err = io.Copy(io.Discard, response.Body) // so that the connection is reused
	check(v.t, err)
	return response.StatusCode
}

func (v vaultAPI) post(path, body string) (data map[string]any) {
	v.t.Helper()
	var out any
	if strings.Contains(path, "crypt/") {
		out = &data
	}
	if status := v.call(http.MethodPost, path, body, out); status >= 300 {
		v.t.Fatalf("POST %s returned %d", path, status)
	}
	return data
}

// version describes what a client gets for a version of a secret, with times in milliseconds.
func (v vaultAPI) version(path string, number int) string {
	var got struct {
		Data     map[string]any
		Metadata struct {
			Version int
			Created time.Time         `json:"created_time"`
			Expiry  string            `json:"deletion_time"`
			Labels  map[string]string `json:"custom_metadata"`
		}
	}
	if v.call(http.MethodGet, fmt.Sprintf("old-kv2/data/%s?version=%d", path, number), "", &got) != http.StatusOK {
		return unreadable
	}
	m := got.Metadata
	expiry, _ := time.Parse(time.RFC3339, m.Expiry) // zero if there is none
	return fmt.Sprint(got.Data, m.Version, m.Created.UnixMilli(), expiry.UnixMilli(), m.Labels)
}

const (
	unreadable      = "unreadable"
	migratedSecrets = 40
)

// startVault starts a Vault with the empty mounts PREFIX-kv1, PREFIX-kv2 and transit.
func startVault(t testing.TB, dir, prefix string) vaultAPI {
	address := twoFreeAddresses(t)[0]
	v := vaultAPI{t, http.DefaultClient, "http://" + address, "root"}
	succeeds := func(path string) func() error {
		return func() error {
			_, err := execute(dir, "curl", "--silent", "--fail", "-H", "X-Vault-Token: root", v.address+"/v1/"+path)
			return err
		}
	}
	serve(t, dir, succeeds("secret/config"), "vault", "server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root",
		"-dev-listen-address="+address)
	v.call(http.MethodDelete, "sys/mounts/secret", "", nil)
	v.post("sys/mounts/"+prefix+"-kv2", `{"type":"kv-v2"}`)
	v.post("sys/mounts/"+prefix+"-kv1", `{"type":"kv"}`)
	v.post("sys/mounts/transit", `{"type":"transit"}`)
	for succeeds(prefix+"-kv2/config")() != nil { // a new mount first upgrades its storage
		time.Sleep(50 * time.Millisecond)
	}
	return v
}

// startSourceVault starts a Vault whose secrets have three versions each, and returns a ciphertext for each key.
func startSourceVault(t *testing.T, dir string) (v vaultAPI, ciphertexts map[string]any) {
	v = startVault(t, dir, "old")
	v.post("old-kv2/config", `{"max_versions":2}`)
	v.post("old-kv1/a%20dir/what%3F", `{"n":12345678901234567890,"ttl":"1h"}`)
	v.post("old-kv2/data/large", `{"data":{"v":"`+strings.Repeat("x", 100_000)+`"}}`)
	for i := range migratedSecrets {
		path := fmt.Sprint("app/", i)
		for n := range 3 {
			if n == 2 { // the current version expires, but the older ones do not
				v.post("old-kv2/metadata/"+path, `{"delete_version_after":"24h","custom_metadata":{"team":"web"}}`)
			} else if i%5 != 0 {
				v.post("old-kv2/metadata/"+path, `{"max_versions":5}`)
			}
			v.post("old-kv2/data/"+path, fmt.Sprintf(`{"data":{"password":"<%d-%d>"}}`, i, n))
		}
		if action := []string{"", "delete", "destroy"}[i%3]; action != "" {
			v.post("old-kv2/"+action+"/"+path, fmt.Sprintf(`{"versions":[%d]}`, 2+i%2))
		}
	}
	v.post("transit/keys/old-locked", `{"auto_rotate_period":"24h"}`)
	ciphertexts = map[string]any{}
	for _, kind := range []string{"aes256-gcm96", "chacha20-poly1305", "rsa-2048"} {
		v.post("transit/keys/old-"+kind, `{"type":"`+kind+`","exportable":true,"allow_plaintext_backup":true}`)
		ciphertexts["old-"+kind] = v.post("transit/encrypt/old-"+kind, `{"plaintext":"aGk="}`)["ciphertext"]
		v.post("transit/keys/old-"+kind+"/rotate", "{}")
	}
	return v, ciphertexts
}

// migrate runs the migration through a TLS proxy, and kills it at the given request to the source.
func migrate(t *testing.T, dir string, source vaultAPI, killAt int64) (report []byte, code int) {
	address, err := url.Parse(source.address)
	check(t, err)
	var requests atomic.Int64
	kill := make(chan struct{})
	proxy := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			t.Errorf("the source received %s %s", r.Method, r.URL)
		}
		n := requests.Add(1)
		if n == killAt {
			close(kill)
		}
		if n >= killAt {
			<-r.Context().Done()
			return
		}
		httputil.NewSingleHostReverseProxy(address).ServeHTTP(w, r)
	}))
	defer proxy.Close()
	write(t, dir, "bundle.pem", read(t, "", os.Getenv("CRYPTOSERVE_CA"))+
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})))
	var out bytes.Buffer
	cmd := exec.Command("cryptoserve", "vault", "migrate", "--output", "json")
	cmd.Env = append(os.Environ(), "VAULT_ADDR="+proxy.URL, "VAULT_TOKEN=root",
		"VAULT_CACERT="+filepath.Join(dir, "bundle.pem"))
	cmd.Stdout, cmd.Stderr = &out, os.Stderr
	check(t, cmd.Start())
	exited := make(chan struct{})
	go func() { _ = cmd.Wait(); close(exited) }()
	select {
	case <-kill:
		check(t, cmd.Process.Kill())
		<-exited
	case <-exited:
	}
	return out.Bytes(), cmd.ProcessState.ExitCode()
}

// TestMigrationFromVault kills a migration twice, repeats it, and compares what clients get from both servers.
func TestMigrationFromVault(t *testing.T) {
	dir := t.TempDir()
	source, ciphertexts := startSourceVault(t, dir)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(t, "", os.Getenv("CRYPTOSERVE_CA"))))
	here := vaultAPI{t: t, address: os.Getenv("CRYPTOSERVE_SERVER"), client: &http.Client{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}},
	}}
	// compare returns the number of versions that only the source can read.
	compare := func() (missing int) {
		for i := range migratedSecrets {
			for n := range 4 { // 0 is the current version
				path := fmt.Sprint("app/", i)
				if got, want := here.version(path, n), source.version(path, n); got == unreadable && want != got {
					missing++
				} else if got != want {
					t.Errorf("version %d of %s is %s, want %s", n, path, got, want)
				}
			}
		}
		return missing
	}
	for _, killAt := range []int64{45, 100} {
		if _, code := migrate(t, dir, source, killAt); code != -1 {
			t.Fatalf("exit code %d, want a kill", code)
		}
		if here.token == "" {
			here.token = strings.TrimSpace(shell(t, dir, "cryptoserve app create migrated --keyless --manage 'old-*' "+
				"--grant 'old-*' --read 'old-kv1/*' --read 'old-kv2/*' >&2; cryptoserve app token create migrated"))
		}
		if missing := compare(); missing == 0 {
			t.Fatal("the kill interrupted nothing")
		}
	}

	text, code := migrate(t, dir, source, math.MaxInt64)
	var report struct{ Problems []struct{ Source string } }
	check(t, json.Unmarshal(text, &report))
	var got []string
	for _, p := range report.Problems {
		got = append(got, p.Source)
	}
	slices.Sort(got) // the report puts blocking problems first
	want := []string{"old-kv2/large", "transit/old-locked", "transit/old-locked"}
	for i := 1; i < migratedSecrets; i += 3 { // they have a deleted version
		want = append(want, fmt.Sprint("old-kv2/app/", i))
	}
	if slices.Sort(want); code != 6 || !slices.Equal(got, want) {
		t.Errorf("got exit code %d, want 6 and problems with %v:\n%s", code, want, text)
	}
	if missing := compare(); missing > 0 {
		t.Errorf("%d versions are missing", missing)
	}
	for path, want := range map[string]string{
		"old-kv1/a%20dir/what%3F": "n:12345678901234567890 ttl:1h", "old-kv2/config": "max_versions:2",
		"old-kv2/metadata/app/1": "current_version:3 custom_metadata:map[team:web] delete_version_after:24h0m0s",
	} {
		var data map[string]any
		if here.call(http.MethodGet, path, "", &data); !strings.Contains(fmt.Sprint(data), want) {
			t.Errorf("%s has %v, want %s", path, data, want)
		}
	}
	for key, ciphertext := range ciphertexts {
		data := here.post("transit/decrypt/"+key, fmt.Sprintf(`{"ciphertext":%q}`, ciphertext))
		equal(t, fmt.Sprint(data["plaintext"]), "aGk=")
	}
}
