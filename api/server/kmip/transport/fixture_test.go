package transport

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/fault"
)

// item encodes a TTLV item. Its tag is that of a request message, because the transport checks only the first tag.
func item(kind byte, value ...[]byte) []byte {
	content := bytes.Join(value, nil)
	b := binary.BigEndian.AppendUint32([]byte{0x42, 0x00, 0x78, kind}, uint32(len(content)))
	return append(append(b, content...), make([]byte, -len(content)&(alignment-1))...)
}

func textMessage(text string) []byte { return item(typeStructure, item(typeTextString, []byte(text))) }

func nested(depth int) (message []byte) {
	for range depth {
		message = item(typeStructure, message)
	}
	return message
}

var testKey = sync.OnceValue(func() *ecdsa.PrivateKey {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	return key
})

func certificate(t *testing.T, name string) *tls.Certificate {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, testKey().Public(), testKey())
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: testKey()}
}

// fixture is a Server on in-memory connections, with a handler that echoes requests and responds to a rejection with
// its error. It admits every client but "stranger".
type fixture struct {
	*Server
	t        *testing.T
	incoming chan net.Conn
	closed   chan struct{}

	mu         sync.Mutex
	notReady   error
	onServe    func(request []byte)
	rejections []error
}

// run runs a test in a synctest bubble, and checks that the server releases everything.
func run(t *testing.T, edit func(*Config), test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, incoming: make(chan net.Conn), closed: make(chan struct{})}
		own := certificate(t, "node")
		c := Config{
			Handler: f, TLS: TLSConfig(func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own, nil }),
			Handshakes: quota.NewPool(quota.KMIPHandshakes()), Connections: quota.NewPool(quota.KMIPConnections()),
			Memory: quota.NewPool(quota.RequestMemory()), Log: slog.New(slog.DiscardHandler),
		}
		if edit != nil {
			edit(&c)
		}
		f.Server = New(c)
		served := make(chan error)
		go func() { served <- f.Server.Serve(f) }()
		defer func() {
			if err, late := f.Shutdown(context.Background()), <-served; err != nil || late != nil {
				t.Errorf("Shutdown: %v; Serve: %v", err, late)
			}
			for _, p := range []*quota.Pool{c.Handshakes, c.Connections, c.Memory} {
				if p.Held() != 0 {
					t.Errorf("%d of %s still held", p.Held(), p.Name)
				}
			}
		}()
		test(f)
	})
}

func (f *fixture) Accept() (net.Conn, error) {
	select {
	case c := <-f.incoming:
		return c, nil
	case <-f.closed:
		return nil, net.ErrClosed
	}
}

func (f *fixture) Close() error   { close(f.closed); return nil }
func (f *fixture) Addr() net.Addr { return &net.TCPAddr{} }

func (f *fixture) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fixture) Ready() (err error) {
	f.locked(func() { err = f.notReady })
	return err
}

func (f *fixture) Authenticate(_ context.Context, c *Client) (quota.Caller, error) {
	if name := c.Certificate.Subject.CommonName; name != "stranger" {
		return quota.Caller{Subject: name, Tenant: "tenant"}, nil
	}
	return quota.Caller{}, fault.New(fault.Unauthenticated, "test", "not enrolled")
}

func (f *fixture) Serve(_ context.Context, _ *Client, request, out []byte) ([]byte, bool) {
	var hook func([]byte)
	if f.locked(func() { hook = f.onServe }); hook != nil {
		hook(request)
	}
	return append(out, request...), true
}

func (f *fixture) Reject(_ context.Context, _ *Client, _, out []byte, cause error) ([]byte, bool) {
	f.locked(func() { f.rejections = append(f.rejections, cause) })
	return append(out, textMessage(cause.Error())...), true
}

type remoteConn struct {
	net.Conn
	remote net.Addr
}

func (c remoteConn) RemoteAddr() net.Addr { return c.remote }

// dial opens a connection that appears to come from the given host number.
func (f *fixture) dial(host byte) net.Conn {
	client, server := net.Pipe()
	f.incoming <- remoteConn{server, &net.TCPAddr{IP: net.IPv4(127, 0, 0, host), Port: 1}}
	f.t.Cleanup(func() { client.Close() })
	return client
}

type client struct {
	*tls.Conn
	t *testing.T
}

// start returns a client that has not started its handshake.
func (f *fixture) start(c *tls.Certificate) client {
	return client{tls.Client(f.dial(1), &tls.Config{
		InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.CurveP256},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c, nil },
	}), f.t}
}

func (f *fixture) connect(name string) client {
	f.t.Helper()
	c := f.start(certificate(f.t, name))
	if err := c.Handshake(); err != nil {
		f.t.Fatal(err)
	}
	synctest.Wait()
	return c
}

// send writes in the background, because the connection has no buffer.
func (c client) send(data []byte) client {
	go func() { _, _ = c.Write(data) }()
	synctest.Wait()
	return c
}

func (c client) receive() ([]byte, error) {
	header, size, err := readHeader(c, nil)
	if err != nil {
		return nil, err
	}
	return readUpTo(c, header, size)
}

// want reads a message and checks that it contains text.
func (c client) want(text string) client {
	c.t.Helper()
	if got, err := c.receive(); err != nil || !strings.Contains(string(got), text) {
		c.t.Fatalf("got %.200q, %v; want a message with %.200q", got, err, text)
	}
	return c
}

func (c client) wantServed() { c.t.Helper(); c.send(textMessage("hello")).want("hello") }

// wantClosed checks that the server sends nothing more. If the connection stays open, the bubble's clock passes every
// timeout, so callers that care check the time.
func (c client) wantClosed() {
	c.t.Helper()
	if rest, _ := io.ReadAll(c); len(rest) > 0 {
		c.t.Fatalf("got %.200q, want a closed connection", rest)
	}
}
