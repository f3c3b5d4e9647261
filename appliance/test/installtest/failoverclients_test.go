//go:build e2e

package installtest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/kmipclient"
)

// clients use the REST, Vault and KMIP APIs at the service name, and remember how to check each result.
type clients struct {
	*site
	node    atomic.Pointer[host] // where the service name points
	http    *http.Client
	kmipTLS *tls.Config
	token   string

	mu     sync.Mutex
	checks map[string]func() error
}

var errDenied = errors.New("denied")

func (s *site) newClients(node *host) *clients {
	s.alice(`cryptoserve secret store create kv
cryptoserve app create web --keyless --grant 'web-*' --manage 'web-*' --read 'kv/*' --write 'kv/*'
cryptoserve app token create web -o web.token
cryptoserve kmip enroll db-1`)
	c := &clients{site: s, checks: map[string]func() error{}}
	c.token = c.file("web.token")
	c.node.Store(node)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(c.file("ca.pem") + "\n" + c.file("db-1-ca.pem")))
	identity, err := tls.X509KeyPair([]byte(c.file("db-1.pem")), []byte(c.file("db-1.key")))
	c.must(err)
	c.kmipTLS = &tls.Config{RootCAs: roots, ServerName: serviceName, Certificates: []tls.Certificate{identity}}
	c.http = &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return s.dial(ctx, "tcp", c.node.Load().address+":8443")
		},
	}}
	return c
}

func (c *clients) file(name string) string {
	return strings.TrimSpace(c.desk.read("/home/alice/" + name))
}

func (c *clients) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// call sends a POST request, or a GET if the body is empty, and returns the value of a field in the response.
func (c *clients) call(token, path, body, field string) (string, error) {
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	request, err := http.NewRequest(method, "https://"+serviceName+":8443"+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := c.http.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	found := regexp.MustCompile(`"` + field + `": ?"?([^",}]+)`).FindSubmatch(text)
	switch {
	case err != nil:
		return "", err
	case response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden:
		return "", fmt.Errorf("%w: %s", errDenied, text)
	case response.StatusCode != http.StatusOK || found == nil:
		return "", fmt.Errorf("%s: %s: %s", path, response.Status, text)
	}
	return string(found[1]), nil
}

func (c *clients) vault(path, body, field string) string {
	c.t.Helper()
	value, err := c.call(c.token, "/v1/"+path, body, field)
	c.must(err)
	return value
}

func (c *clients) remember(name string, check func() error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checks[name] = check
}

// expect remembers that a request must keep returning a value.
func (c *clients) expect(path, body, field, want string) {
	c.remember(path+" "+body, func() error {
		got, err := c.call(c.token, path, body, field)
		if err == nil && got != want {
			return fmt.Errorf("got %s, want %s", got, want)
		}
		return err
	})
}

// work creates and uses a context, an application, a convergent key, a secret and a KMIP key with the given name. It
// also rotates a key that all phases share.
func (c *clients) work(name string) {
	c.alice(fmt.Sprintf(`cryptoserve context create %[1]s; cryptoserve context create web-rest-%[1]s
for app in %[1]s %[1]s-2; do
	cryptoserve app create $app --keyless --grant %[1]s; cryptoserve app token create $app -o $app.token
done`, name))
	c.expectAccess(name, nil)
	c.vault("transit/keys/web-"+name, `{"derived":true,"convergent_encryption":true}`, "name")
	const input = `{"plaintext":"aGk=","context":"aGk="}`
	c.expect("/v1/transit/encrypt/web-"+name, input, "ciphertext", c.vault("transit/encrypt/web-"+name, input, "ciphertext"))
	c.vault("transit/keys/web-shared", "{}", "name")
	c.vault("transit/keys/web-shared/rotate", "{}", "name")
	for _, key := range []string{"web-shared", "web-" + name} {
		mac := c.vault("transit/hmac/"+key, `{"input":"aGk="}`, "hmac")
		c.expect("/v1/transit/verify/"+key, fmt.Sprintf(`{"input":"aGk=","hmac":%q}`, mac), "valid", "true")
	}
	c.must(c.send(name))
}

// revoke disables one application of a phase, and revokes the other's grant.
func (c *clients) revoke(name string) {
	c.alice(fmt.Sprintf("cryptoserve app disable %[1]s --yes; cryptoserve app revoke-grant %[1]s-2 %[1]s --yes", name))
	c.expectAccess(name, errDenied)
}

func (c *clients) expectAccess(name string, want error) {
	for _, app := range []string{name, name + "-2"} {
		token := c.file(app + ".token")
		c.remember("access of "+app, func() error {
			body := fmt.Sprintf(`{"plaintext":"aGk=","context":%q}`, name)
			if _, err := c.call(token, "/api/v1/crypto/encrypt", body, "ciphertext"); !errors.Is(err, want) {
				return cmp.Or(err, errors.New("allowed after its revocation"))
			}
			return nil
		})
	}
}

// send makes one write or encryption with each API, and remembers those that succeed.
func (c *clients) send(name string) error {
	secret := rand.Text()
	path := "/v1/kv/data/" + strings.ToLower(secret)
	_, err := c.call(c.token, path, fmt.Sprintf(`{"data":{"v":%q}}`, secret), "version")
	if err == nil {
		c.expect(path, "", "v", secret)
	}
	return errors.Join(err, c.createKMIPKey(),
		c.roundTrip("/api/v1/crypto/encrypt", "web-rest-"+name),
		c.roundTrip("/v1/transit/encrypt/web-"+name, "aGk="),
		c.roundTrip("/v1/transit/encrypt/web-shared", ""))
}

func (c *clients) roundTrip(path, context string) error {
	ciphertext, err := c.call(c.token, path, fmt.Sprintf(`{"plaintext":"aGk=","context":%q}`, context), "ciphertext")
	if err == nil {
		body := fmt.Sprintf(`{"ciphertext":%q,"context":%q}`, ciphertext, context)
		c.expect(strings.Replace(path, "encrypt", "decrypt", 1), body, "plaintext", "aGk=")
	}
	return err
}

// kmipKey returns the key with the given ID, or creates one if that is empty.
func (c *clients) kmipKey(id *string) ([]byte, error) {
	client, err := kmipclient.Dial(serviceName, kmipclient.WithDialerUnsafe(func(ctx context.Context, _ string) (net.Conn, error) {
		conn, err := c.dial(ctx, "tcp", c.node.Load().address+":5696")
		if err != nil {
			return nil, err
		}
		return tls.Client(conn, c.kmipTLS), nil
	}))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	if *id == "" {
		created, err := client.Create().AES(256, kmip.CryptographicUsageEncrypt).Exec()
		if err != nil {
			return nil, err
		}
		*id = created.UniqueIdentifier
	}
	got, err := client.Get(*id).Exec()
	if err != nil {
		return nil, err
	}
	return got.SymmetricKey()
}

func (c *clients) createKMIPKey() error {
	var id string
	want, err := c.kmipKey(&id)
	if err != nil {
		return err
	}
	c.remember("KMIP key "+id, func() error {
		got, err := c.kmipKey(&id)
		if err == nil && !bytes.Equal(got, want) {
			return errors.New("the key has changed")
		}
		return err
	})
	return nil
}

// keepSending repeats send until stop is called, which returns the first failure.
func (c *clients) keepSending(name string) (stop func() error) {
	ctx, cancel := context.WithCancel(c.t.Context())
	done := make(chan error, 1)
	go func() {
		var first error
		for ctx.Err() == nil {
			first = cmp.Or(first, c.send(name))
			time.Sleep(100 * time.Millisecond)
		}
		done <- first
	}()
	return func() error {
		cancel()
		return <-done
	}
}

func (c *clients) verify() error {
	c.mu.Lock()
	checks := maps.Clone(c.checks)
	c.mu.Unlock()
	var failures []error
	for name, check := range checks {
		if err := check(); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", name, err))
		}
	}
	c.t.Logf("%d of %d client checks fail", len(failures), len(checks))
	return errors.Join(failures...)
}
