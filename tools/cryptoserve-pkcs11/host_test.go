//go:build clients

package main

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/appliance/test/programs"
)

// built returns a file of `make build`.
func built(name string) string { return must(filepath.Abs("../../bin/" + name)) }

func (n *node) clientConfig(token string) client.Config {
	return client.Config{Server: n.url, CA: []byte(n.file("ca.pem")), Token: client.StaticToken(token)}
}

func (n *node) owner() *client.Client { return must(client.New(n.clientConfig(n.file("owner.token")))) }

// host is an application's host that was set up as the manual says. Its directory stands in for the root directory.
type host struct {
	*site
	owner                    *client.Client
	server, ownerToken, page string
}

func newHost(t testing.TB, n *node) *host {
	dir := must(os.MkdirTemp("/tmp", "pkcs11")) // nginx's workers must reach the helper, and /dev/shm may be noexec
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	noError(t, os.Chmod(dir, 0o755)) // #nosec G302 -- see above
	h := &host{
		site: &site{t: t, dir: dir}, owner: n.owner(), server: n.url, ownerToken: n.file("owner.token"),
		page: string(must(os.ReadFile("../../appliance/docs/develop/pkcs11.md"))),
	}
	h.write("owner-ca.pem", n.file("ca.pem"))
	h.shell("install " + built(libraryName) + " " + built(helperName) + ` .
mkdir -p etc/nginx/conf.d
openssl req -x509 -newkey rsa:2048 -nodes -keyout issuer.key -subj /CN=issuer -days 900 -out issuer.pem
` + h.block("app create"))
	h.useServer(n.url, n.file("ca.pem"))
	t.Setenv("CRYPTOSERVE_PKCS11_CONFIG", h.path("pkcs11.yaml"))
	return h
}

func (h *host) useServer(url, ca string) {
	h.write("ca.pem", ca)
	h.write("pkcs11.yaml", regexp.MustCompile(`https://[^]]*`).ReplaceAllString(h.block("servers:"), url))
}

func (h *host) pin() string {
	return strings.TrimSpace(string(must(os.ReadFile(h.path("pkcs11.pin")))))
}

// block returns the page's first code block that contains text. Pairs of strings replace its placeholders.
func (h *host) block(text string, placeholders ...string) string {
	h.t.Helper()
	placeholders = append(placeholders, "/etc/", h.path("etc")+"/", "/usr/lib/x86_64-linux-gnu/pkcs11", h.dir)
	for _, block := range regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(h.page, -1) {
		if strings.Contains(block[1], text) {
			return strings.NewReplacer(placeholders...).Replace(block[1])
		}
	}
	h.t.Fatalf("the page has no code block with %q", text)
	return ""
}

// shell runs a script with the page's variables, and with the CLI logged in as an owner.
func (h *host) shell(script string) {
	h.t.Helper()
	cmd := exec.Command("bash", "-euc", h.block("MODULE=")+script)
	cmd.Dir = h.dir
	cmd.Env = append(os.Environ(), "PATH="+built("")+":"+os.Getenv("PATH"), "CRYPTOSERVE_HOME="+h.dir,
		"CRYPTOSERVE_SERVER="+h.server, "CRYPTOSERVE_CA=owner-ca.pem", "CRYPTOSERVE_TOKEN="+h.ownerToken)
	if out, err := cmd.CombinedOutput(); err != nil {
		h.t.Fatalf("%s\n%v\n%s", script, err, out)
	}
}

func (h *host) certifiedKey(name, algorithm, usage string) {
	h.t.Helper()
	h.shell(h.block("key create", "www", name, "ECDSA-P256", algorithm))
	h.certify(name, usage)
}

// certify acts as the CA for a key's request, and stores the chain.
func (h *host) certify(name, usage string) {
	h.t.Helper()
	h.shell("openssl x509 -req -in " + name + ".csr -copy_extensions copy -CA issuer.pem -CAkey issuer.key -days 800 " +
		"-extfile <(echo extendedKeyUsage=" + usage + ") | cat - issuer.pem >" + name + ".pem\n" +
		h.block("certificate store", "www", name))
}

// startNginx follows the recipe, and then takes the place of systemd. It also returns a client's handshake.
func (h *host) startNginx() (*programs.Process, func(version uint16) error) {
	h.t.Helper()
	address := programs.FreeAddress(h.t)
	h.shell("systemctl() { :; }\n" + h.block("ssl_certificate", "listen 443", "listen "+address+" reuseport"))
	h.write("nginx.conf", `daemon off; user nobody nogroup; worker_processes 2; pid nginx.pid; events {}
http {
	access_log off; include etc/nginx/conf.d/*.conf;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
}`)
	unit := must(os.ReadFile(h.path("etc/systemd/system/nginx.service.d/pkcs11.conf")))
	_, variable, _ := strings.Cut(strings.TrimSpace(string(unit)), "Environment=")
	cmd := exec.Command("/usr/sbin/nginx", "-p", h.dir, "-c", "nginx.conf", "-e", "stderr", "-g", "error_log stderr;")
	cmd.Env = append(os.Environ(), variable)
	nginx := programs.StartUntilCleanup(h.t, cmd, syscall.SIGTERM)
	h.t.Cleanup(func() {
		if h.t.Failed() {
			h.t.Logf("log of nginx:\n%s", nginx.Output)
		}
	})
	return nginx, h.tlsClient(nginx, address)
}

// tlsClient waits until a server listens, and returns a full handshake that verifies the certificate of www.
func (h *host) tlsClient(server *programs.Process, address string) func(version uint16) error {
	h.t.Helper()
	issuer := string(must(os.ReadFile(h.path("issuer.pem"))))
	handshake := func(version uint16) error {
		config := trusting(issuer)
		config.ServerName, config.MinVersion, config.MaxVersion = "www.example.com", version, version
		conn, err := tls.DialWithDialer(&net.Dialer{Timeout: patience}, "tcp", address, config)
		if err == nil {
			_ = conn.Close()
		}
		return err
	}
	listens := func() bool { return !errors.Is(handshake(tls.VersionTLS13), syscall.ECONNREFUSED) }
	noError(h.t, server.Await(patience, listens))
	return handshake
}
