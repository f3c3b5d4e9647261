//go:build e2e

package installtest

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// load is a client that encrypts continuously, cycling through the nodes. After a failure it waits one second and tries
// another node.
type load struct {
	*cluster
	http  *http.Client
	token string

	sealed  []string // ciphertexts; the number of each is its message
	retried int
	tries   int // the most retries that any encryption needed
	failed  []string
}

// newLoad returns a client that expects certificates for serverName or, if that is empty, for each host's name.
func (c *cluster) newLoad(ca, token, serverName string) *load {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	return &load{cluster: c, token: strings.TrimSpace(token), http: &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: serverName, MinVersion: tls.VersionTLS13},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			for _, m := range c.nodes {
				address = strings.Replace(address, m.name+":", m.address+":", 1)
			}
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // a dead machine answers nothing
			defer cancel()
			return c.dial(ctx, network, address)
		},
	}}}
}

// call sends a request to a node and returns the named field of the response.
func (l *load) call(m *host, operation, field string, in map[string]string) (string, error) {
	body, err := json.Marshal(in)
	if err != nil {
		return "", err
	}
	request, err := http.NewRequest(http.MethodPost, "https://"+m.name+":8443/api/v1/crypto/"+operation, bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+l.token)
	answer, err := l.http.Do(request)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(answer.Body)
	if err = errors.Join(err, answer.Body.Close()); err != nil {
		return "", err
	}
	out := map[string]any{}
	if err := json.Unmarshal(text, &out); err != nil || answer.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s: %s", m.name, answer.Status, text)
	}
	value, _ := out[field].(string)
	return value, nil
}

// maxAttempts limits a client's attempts, one per second. It is generous because the host may be busy.
const maxAttempts = 60

// run encrypts up to 100 messages per second until ctx is canceled.
func (l *load) run(ctx context.Context) {
	for ctx.Err() == nil {
		number := len(l.sealed)
		in := map[string]string{"plaintext": base64.StdEncoding.EncodeToString(fmt.Append(nil, number)), "context": "user-pii"}
		sealed, err := l.call(l.nodes[number%3], "encrypt", "ciphertext", in)
		if err != nil {
			l.retried++
			tries := 0
			var again error
			for ; tries < maxAttempts; tries++ {
				time.Sleep(time.Second)
				if sealed, again = l.call(l.nodes[(number+1+tries)%3], "encrypt", "ciphertext", in); again == nil {
					break
				}
			}
			l.tries = max(l.tries, tries+1)
			if again != nil {
				l.failed = append(l.failed, fmt.Sprintf("%v; then %v", err, again))
				continue
			}
		}
		l.sealed = append(l.sealed, sealed)
		time.Sleep(10 * time.Millisecond)
	}
}

// decryptAll decrypts each ciphertext on a different node from the one that produced it.
func (l *load) decryptAll() {
	l.t.Helper()
	for number, sealed := range l.sealed {
		text, err := l.call(l.nodes[(number+2)%3], "decrypt", "plaintext", map[string]string{"ciphertext": sealed, "context": "user-pii"})
		if want := base64.StdEncoding.EncodeToString(fmt.Append(nil, number)); err != nil || text != want {
			l.t.Fatalf("message %d of %d does not open: %q, %v", number, len(l.sealed), text, err)
		}
	}
}

// dial connects from outside the machines, as a client on their network does.
func (l *lab) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // the thread ends with the goroutine, so nothing else gets into its network
		var inside *os.File
		if inside, err = os.Open(filepath.Join(l.state, "switch")); err != nil {
			return
		}
		defer inside.Close()
		if err = unix.Setns(int(inside.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
		}
	}()
	<-done
	return conn, err
}
