//go:build kubernetes

package systemtest

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/sdk"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/tools/dev/testkeys"
)

// kubernetes is a kube-apiserver on loopback that issues service account tokens with its own URL as the issuer.
type kubernetes struct {
	t           *testing.T
	url, caFile string
	adminToken  string

	etcdURL, etcdDir string
	etcd, apiserver  *programs.Process
	args             []string // of kube-apiserver
}

// runUntilCleanup starts a server other than a node.
func runUntilCleanup(t *testing.T, program string, args ...string) *programs.Process {
	t.Helper()
	cmd := exec.Command(program, args...) // #nosec G204 -- fixed programs
	if cmd.Err != nil {
		t.Fatalf("%v; run this test with 'make test-workload' or 'make test-clients-kms'", cmd.Err)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return programs.StartUntilCleanup(t, cmd, syscall.SIGKILL)
}

// unusedPorts returns distinct free loopback ports, for servers that cannot pick their own.
func unusedPorts(t *testing.T, n int) (ports []string) {
	t.Helper()
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		ports = append(ports, fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
	}
	return ports
}

func writeTestFile(t *testing.T, path string, content []byte) string {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func startKubernetes(t *testing.T) *kubernetes {
	t.Helper()
	return startKubernetesAs(t, "", 0)
}

// startKubernetesAs is like startKubernetes, with another issuer and a choice of signing key.
func startKubernetesAs(t *testing.T, issuer string, keyNumber int) *kubernetes {
	t.Helper()
	dir, ports := t.TempDir(), unusedPorts(t, 3)
	etcdURL, peerURL := "http://127.0.0.1:"+ports[0], "http://127.0.0.1:"+ports[1]
	k := &kubernetes{
		t: t, url: "https://127.0.0.1:" + ports[2], caFile: filepath.Join(dir, "apiserver.crt"), adminToken: rand.Text(),
		etcdURL: etcdURL, etcdDir: filepath.Join(dir, "etcd"),
	}
	key := testkeys.RSA(2048, keyNumber)
	keyFile := writeTestFile(t, filepath.Join(dir, "signing.key"),
		pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
	users := writeTestFile(t, filepath.Join(dir, "users.csv"), []byte(k.adminToken+",admin,1,system:masters\n"))
	k.etcd = runUntilCleanup(t, "etcd", "--data-dir", k.etcdDir, "--listen-client-urls", etcdURL,
		"--advertise-client-urls", etcdURL, "--listen-peer-urls", peerURL, "--initial-advertise-peer-urls", peerURL,
		"--initial-cluster", "default="+peerURL)
	k.args = []string{
		"--etcd-servers", etcdURL, "--cert-dir", dir,
		"--bind-address", "127.0.0.1", "--secure-port", ports[2], "--advertise-address", "127.0.0.1",
		"--endpoint-reconciler-type", "none", "--service-cluster-ip-range", "10.0.0.0/24",
		"--token-auth-file", users, "--authorization-mode", "RBAC",
		"--service-account-issuer", cmp.Or(issuer, k.url), "--service-account-jwks-uri", k.url + "/openid/v1/jwks",
		"--service-account-key-file", keyFile, "--service-account-signing-key-file", keyFile,
	}
	k.restart()
	k.create("/api/v1/namespaces", `{"metadata":{"name":"shop"}}`)
	k.create("/api/v1/namespaces/shop/serviceaccounts", `{"metadata":{"name":"api"}}`)
	k.create("/api/v1/namespaces/shop/serviceaccounts", `{"metadata":{"name":"other"}}`)
	k.create("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", `{"metadata":{"name":"discovery"},`+
		`"roleRef":{"kind":"ClusterRole","name":"system:service-account-issuer-discovery"},`+
		`"subjects":[{"kind":"Group","name":"system:unauthenticated"}]}`)
	return k
}

// restart replaces kube-apiserver, if it runs, with a new process and waits until that is ready.
func (k *kubernetes) restart() {
	k.t.Helper()
	if k.apiserver != nil {
		noError(k.t, k.apiserver.Stop(syscall.SIGKILL))
	}
	k.apiserver = runUntilCleanup(k.t, "kube-apiserver", k.args...)
	k.retry(func() error {
		for _, server := range []*programs.Process{k.etcd, k.apiserver} {
			if server.Exited() {
				k.t.Fatalf("%s exited:\n%s", server.Cmd.Path, server.Output)
			}
		}
		_, err := k.request(k.adminToken, http.MethodGet, "/readyz", "")
		return err
	})
}

// retry calls attempt until it succeeds.
func (k *kubernetes) retry(attempt func() error) {
	k.t.Helper()
	deadline := time.Now().Add(startTimeout)
	for range time.Tick(100 * time.Millisecond) {
		err := attempt()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			k.t.Fatal(err)
		}
	}
}

// request calls the API server, anonymously if token is empty.
func (k *kubernetes) request(token, method, path, body string) ([]byte, error) {
	ca, err := os.ReadFile(k.caFile) // kube-apiserver writes it during startup
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	r, err := http.NewRequestWithContext(k.t.Context(), method, k.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	c := http.Client{Timeout: time.Minute, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, DisableKeepAlives: true,
	}}
	response, err := c.Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	return text, err
}

func (k *kubernetes) create(path, body string) []byte {
	k.t.Helper()
	text, err := k.request(k.adminToken, http.MethodPost, path, body)
	if err != nil {
		k.t.Fatal(err)
	}
	return text
}

// tokenFile requests a token for a service account, as the kubelet does, and returns the path of a file that holds it.
func (k *kubernetes) tokenFile(account, audience string) string {
	k.t.Helper()
	var issued struct{ Status struct{ Token string } }
	text := k.create("/api/v1/namespaces/shop/serviceaccounts/"+account+"/token",
		fmt.Sprintf(`{"spec":{"audiences":[%q],"expirationSeconds":3600}}`, audience))
	if err := json.Unmarshal(text, &issued); err != nil {
		k.t.Fatal(err)
	}
	return writeTestFile(k.t, filepath.Join(k.t.TempDir(), "token"), []byte(issued.Status.Token))
}

func TestKubernetesServiceAccount(t *testing.T) {
	k := startKubernetes(t)
	var jwks []byte
	k.retry(func() (err error) { // the role binding takes effect asynchronously
		jwks, err = k.request("", http.MethodGet, "/openid/v1/jwks", "")
		return err
	})

	dir := t.TempDir()
	dev(t, dir).stop()
	d := serve(t, dir, "\ndata_dir:",
		fmt.Sprintf("\nworkload_identity: {discovery: [{issuer: %q, ca_file: %q}]}\ndata_dir:", k.url, k.caFile))
	owner := d.as("owner.token")
	app := postCreated[wire.IssuedApplication](owner, "/api/v1/applications", wire.CreateApplicationRequest{
		Name: "shop", Keyless: true, Grants: []wire.Grant{{Context: "user-pii", Encrypt: true, Decrypt: true}},
	}).Application

	plaintext := []byte("alice@example.org")
	roundTrip := func(tokenFile string) error {
		workload, err := sdk.Open(t.Context(), sdk.Config{
			TokenFile: tokenFile, Client: client.Config{Server: d.url, CA: []byte(d.file("ca.pem"))},
		})
		if err != nil {
			return err
		}
		defer workload.Client().CloseIdleConnections()
		ciphertext, err := workload.Encrypt(t.Context(), "user-pii", plaintext)
		if err != nil {
			return err
		}
		got, err := workload.Decrypt(t.Context(), "user-pii", ciphertext)
		if err == nil && !bytes.Equal(got, plaintext) {
			t.Errorf("decrypted %q", got)
		}
		return err
	}
	requireReason := func(tokenFile, want string) {
		t.Helper()
		err := roundTrip(tokenFile)
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Reason != want {
			t.Errorf("got %v, want reason %s", err, want)
		}
	}

	for _, issuer := range []wire.CreateIssuerRequest{
		{Name: "static", Issuer: k.url, Audience: "static", JWKS: string(jwks)},
		{Name: "discovery", Issuer: k.url, Audience: "discovery", Discovery: true},
	} {
		token := k.tokenFile("api", issuer.Audience)
		requireReason(token, "unknown-issuer")
		postCreated[wire.Issuer](owner, "/api/v1/issuers", issuer)
		binding := postCreated[wire.Binding](owner, "/api/v1/applications/"+app.ID+"/bindings",
			wire.CreateBindingRequest{
				Issuer: issuer.Name, Subject: "system:serviceaccount:shop:*",
				Claims: []wire.ClaimCondition{{Claim: "/kubernetes.io/serviceaccount/name", Value: "api"}},
			})
		if err := roundTrip(token); err != nil {
			t.Fatalf("%s: %v", issuer.Name, err)
		}
		records := requestOK[wire.AuditResponse](owner, http.MethodGet, "/api/v1/audit?action=crypto.decrypt", nil).Records
		if !slices.ContainsFunc(records, func(r wire.AuditRecord) bool {
			return r.Subject == app.ID && r.Credential == binding.ID && r.Workload == "system:serviceaccount:shop:api"
		}) {
			t.Errorf("%s: no audit record names the workload: %+v", issuer.Name, records)
		}
		requireReason(k.tokenFile("api", "another-service"), "wrong-audience")
		requireReason(k.tokenFile("other", issuer.Audience), "no-binding")

		requestOK[struct{}](owner, http.MethodDelete, "/api/v1/bindings/"+binding.ID, nil)
		requireReason(token, "no-binding")
		requestOK[struct{}](owner, http.MethodDelete, "/api/v1/issuers/"+issuer.Name, nil)
	}
	d.stop()
	verifyAudit(t, dir)
}

func TestKubernetesClustersStayApart(t *testing.T) {
	const issuer = "https://kubernetes.default.svc.cluster.local" // the default of kubeadm, and also the audience
	dir := t.TempDir()
	d := dev(t, dir, "--vault")
	owner := d.as("owner.token")
	login := func(role, token string) (application string) {
		t.Helper()
		body, err := json.Marshal(map[string]string{"role": role, "jwt": token})
		noError(t, err)
		anonymous := kubernetes{t: t, url: d.url, caFile: filepath.Join(dir, "ca.pem")}
		text, err := anonymous.request("", http.MethodPost, "/v1/auth/kubernetes/login", string(body))
		if err != nil && !strings.Contains(err.Error(), "400 Bad Request") {
			t.Fatal(err)
		}
		var response struct {
			Auth struct {
				EntityID string `json:"entity_id"`
			}
		}
		noError(t, json.Unmarshal(text, &response))
		return response.Auth.EntityID
	}

	names := []string{"production", "staging"}
	var tokens, apps, keys []string
	for i, name := range names {
		k := startKubernetesAs(t, issuer, i)
		jwks, err := k.request(k.adminToken, http.MethodGet, "/openid/v1/jwks", "")
		noError(t, err)
		token, err := os.ReadFile(k.tokenFile("api", issuer))
		noError(t, err)
		if got := login("", string(token)); got != "" {
			t.Errorf("%s logged in as %s before it was trusted", name, got)
		}
		postCreated[wire.Issuer](owner, "/api/v1/issuers",
			wire.CreateIssuerRequest{Name: name, Issuer: issuer, Audience: issuer, JWKS: string(jwks)})
		app := postCreated[wire.IssuedApplication](owner, "/api/v1/applications",
			wire.CreateApplicationRequest{Name: name, Keyless: true}).Application
		postCreated[wire.Binding](owner, "/api/v1/applications/"+app.ID+"/bindings",
			wire.CreateBindingRequest{Issuer: name, Subject: "system:serviceaccount:shop:api"})
		tokens, apps, keys = append(tokens, string(token)), append(apps, app.ID), append(keys, string(jwks))
	}

	connect := func(token string) *client.Client {
		c, err := client.New(client.Config{Server: d.url, CA: []byte(d.file("ca.pem")), Token: client.StaticToken(token)})
		noError(t, err)
		t.Cleanup(c.CloseIdleConnections)
		return c
	}
	admin := connect(strings.TrimSpace(d.file("owner.token")))
	if _, err := admin.SetIssuerKeys(t.Context(), "production", wire.SetIssuerKeysRequest{JWKS: keys[1]}); !errors.Is(err, client.ErrConflict) {
		t.Errorf("giving production the keys of staging: got %v, want a conflict", err)
	}
	for i, token := range tokens {
		for role, want := range map[string]string{"": apps[i], names[i]: apps[i], names[1-i]: "", apps[1-i]: ""} {
			if got := login(role, token); got != want {
				t.Errorf("%s with role %q: got application %q, want %q", names[i], role, got, want)
			}
		}
		if me, err := connect(token).CurrentApplication(t.Context()); err != nil || me.Application.ID != apps[i] {
			t.Errorf("%s as a bearer token: got %+v, %v, want application %s", names[i], me, err, apps[i])
		}
	}
	d.stop()
	verifyAudit(t, dir)
}
