//go:build enterprise

package proxytest

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
)

// example returns the first code block under a heading of the manual's page.
func example(t *testing.T, heading string) string {
	t.Helper()
	pattern := regexp.MustCompile("(?s)# " + heading + "\n.*?```\\w+\n(.*?)```")
	found := pattern.FindStringSubmatch(read(t, "../../docs/operate/load-balancers.md"))
	if found == nil {
		t.Fatalf("the manual has no example under %q", heading)
	}
	return found[1]
}

// startProxy runs an example from the manual, with its addresses and paths replaced. Its three servers are the
// given nodes, which repeat if there are fewer.
func (s *site) startProxy(t *testing.T, heading string, nodes ...string) (_ *process, address string) {
	t.Helper()
	address, dir := programs.FreeAddress(t), t.TempDir()
	var temporary strings.Builder
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		fmt.Fprintf(&temporary, " %s_temp_path %s;", kind, dir)
	}
	config := strings.NewReplacer(
		"bind :443", "bind "+address, "listen 443", "listen "+address,
		"/etc/haproxy", s.dir, "/etc/nginx", s.dir, "/usr/lib/nginx", os.Getenv("TEST_SERVERS")+"/usr/lib/nginx",
		"http {", "http { access_log off;"+temporary.String(),
		"backend nodes\n  option", "backend nodes\n  option log-health-checks\n  option",
	).Replace(example(t, heading))
	file := filepath.Join(dir, "proxy.conf")
	for i := range 3 {
		config = strings.ReplaceAll(config, fmt.Sprintf("node-%d.example.com:8443", i+1), nodes[i%len(nodes)])
	}
	must(t, os.WriteFile(file, []byte(config), 0o600))
	if strings.HasPrefix(heading, "nginx") {
		return start(t, nil, "nginx", "-c", file, "-e", "stderr", "-g",
			"daemon off; master_process off; error_log stderr; pid "+dir+"/pid;"), address
	}
	return start(t, nil, "haproxy", "-db", "-f", file), address
}

// forging adds the header with which a client would try to hide its address.
type forging struct{ http.RoundTripper }

func (f forging) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-Forwarded-For", "203.0.113.9")
	return f.RoundTripper.RoundTrip(r)
}

// api returns a client that authenticates with one of the node's token files. Without a transport, it connects by IP
// address and trusts only the cluster CA.
func (s *site) api(t *testing.T, transport http.RoundTripper, tokenFile string) *client.Client {
	t.Helper()
	config := client.Config{Server: "https://" + publicName, Transport: transport, Retry: client.Retry{Attempts: 1}}
	if transport == nil {
		config = client.Config{Server: "https://" + s.address, CA: []byte(read(t, s.path("node/ca.pem")))}
	}
	config.Token = client.StaticToken(strings.TrimSpace(read(t, s.path("node/"+tokenFile))))
	c, err := client.New(config)
	must(t, err)
	t.Cleanup(c.CloseIdleConnections)
	return c
}

func TestLoadBalancers(t *testing.T) {
	s := newSite(t)
	s.serve(t)
	owner := s.api(t, nil, "owner.token")
	settings := func(heading string) string { return strings.ReplaceAll(example(t, heading), "10.0.0.7", "127.0.0.1") }

	for i, tt := range []struct{ heading, settings string }{
		{"HAProxy passthrough", settings("Passthrough")},
		{"nginx passthrough", settings("Passthrough") + settings("Terminating")}, // X-Forwarded-For must not count
		{"HAProxy terminating", settings("Terminating")},
		{"nginx terminating", settings("Terminating")},
	} {
		t.Run(tt.heading, func(t *testing.T) {
			s.reload(t, tt.settings)
			proxy, address := s.startProxy(t, tt.heading, s.address)
			if strings.HasPrefix(tt.heading, "HAProxy") {
				proxy.awaitLog(t, "Layer7 check passed", 1)
			}
			from := fmt.Sprintf("127.0.0.%d", 10+i)
			transport := forging{s.client(address, from)}
			s.awaitStatus(t, proxy, transport, "/health/ready", http.StatusOK)

			// The body exceeds the default limit of nginx.
			_, err := s.api(t, transport, "app.token").Encrypt(t.Context(),
				wire.EncryptRequest{Context: "general", Plaintext: make([]byte, 2<<20)})
			must(t, err)
			found, err := owner.SearchAudit(t.Context(), wire.AuditQuery{})
			must(t, err)
			if !slices.ContainsFunc(found.Records, func(r wire.AuditRecord) bool { return r.Source == from }) {
				t.Errorf("no audit record has the source %s: %+v", from, found.Records)
			}
			if _, page := get(t, transport, "/console/sign-in"); !strings.Contains(page, `action="/console/passkey"`) {
				t.Errorf("the login page has no passkey form:\n%s", page)
			}
		})
	}

	t.Run("sealed node", func(t *testing.T) {
		s.reload(t, "")
		_, err := owner.Seal(t.Context(), wire.SealRequest{})
		must(t, err)
		s.node.awaitLog(t, "node is sealed", 1)
		proxy, address := s.startProxy(t, "nginx passthrough", s.address)
		transport := s.client(address, "127.0.0.20")
		transport.TLSClientConfig.MaxVersion = tls.VersionTLS12
		proxy.await(t, "the unlisted proxy to be logged", func() bool {
			if status, _ := get(t, transport, "/health/live"); status != 0 {
				t.Fatalf("an unlisted proxy got the status %d", status)
			}
			return strings.Contains(read(t, s.node.log), "add its address to proxy_protocol")
		})
		s.reload(t, settings("Passthrough"))
		s.awaitStatus(t, s.node, transport, "/health/ready", http.StatusServiceUnavailable)
	})
}
