//go:build availability

package clustertest

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	apiclient "cryptoserve/api/client"
	"cryptoserve/api/sdk"
)

// httpClients returns clients that decrypt, read a secret and log in through the load balancer. They start on the node
// first, unless that is nil.
func (s *site) httpClients(b *testing.B, first *Node) []*loadClient {
	newClient := func(name string, rate int, method, path, token string, body any) *loadClient {
		caller, release := s.keepAliveCaller(first)
		b.Cleanup(caller.Close)

		send := func(ctx context.Context) error {
			return caller.Do(ctx, method, "https://"+s.balancer+path, token, body).failure()
		}
		noError(b, eventually(b.Context(), func() error { return send(b.Context()) }))
		return &loadClient{name: name, rate: rate, send: send, release: release}
	}

	return []*loadClient{
		newClient("http", decryptRate, http.MethodPost, "/v1/transit/decrypt/orders", s.token, s.decryption),
		newClient("secret", otherRate, http.MethodGet, secretPath, s.token, nil),
		newClient("login", otherRate, http.MethodPost, "/v1/auth/approle/login", "", s.login),
	}
}

// keepAliveCaller returns an HTTP/1.1 client. Until release, it discards connections that the load balancer has passed
// to another node than first, which it recognizes by the certificate.
func (s *site) keepAliveCaller(first *Node) (_ *Caller, release func() bool) {
	var pinned atomic.Pointer[Node]
	pinned.Store(first)

	dialer := tls.Dialer{Config: &tls.Config{RootCAs: s.roots, ServerName: publicName}}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, requestDeadline)
		defer cancel()

		for {
			conn, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}

			want := pinned.Load()
			if want == nil || conn.(*tls.Conn).VerifyHostname(want.Host.Addr.String()) == nil {
				return conn, nil
			}
			conn.Close()
		}
	}

	transport := &http.Transport{DialTLSContext: dial, MaxIdleConnsPerHost: 64}
	client := &http.Client{Timeout: requestDeadline, Transport: transport}
	return &Caller{kept: client, fresh: client}, func() bool {
		pinned.Store(nil)
		return true
	}
}

// connectingCaller opens a connection for each request, so the load balancer chooses the node every time.
func (s *site) connectingCaller() *Caller {
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: s.roots, ServerName: publicName}, DisableKeepAlives: true}
	client := &http.Client{Timeout: requestDeadline, Transport: transport}
	return &Caller{kept: client, fresh: client}
}

// serverList returns the URLs of all nodes, as the SDKs accept them.
func (c *realCluster) serverList(first *Node) string {
	urls := []string{apiURL(first)}
	for _, n := range without(c.nodes, first) {
		urls = append(urls, apiURL(n))
	}
	return strings.Join(urls, ",")
}

// goClient decrypts with the Go SDK's defaults. The SDK prefers the node that responds fastest, so goClient opens it
// repeatedly until that is first.
func (c *realCluster) goClient(b *testing.B, first *Node, ciphertext Ciphertext) *loadClient {
	files := &daemonCluster{dir: c.dirs[0]}
	config := sdk.Config{Client: apiclient.Config{
		Server: c.serverList(first), CA: []byte(files.read(b, "ca.pem")),
		Token: apiclient.StaticToken(c.right(ciphertext.Right).token),
	}}

	var app *sdk.App
	var onFirst atomic.Bool
	send := func(ctx context.Context) error {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
			GetConn: func(address string) { onFirst.Store(address == apiAddress(first)) },
		})
		_, err := app.Decrypt(ctx, ciphertext.Right, ciphertext.Frame)
		return err
	}

	noError(b, eventually(b.Context(), func() (err error) {
		app, err = sdk.Open(b.Context(), config)
		noError(b, err)
		b.Cleanup(app.Client().CloseIdleConnections)

		noError(b, send(b.Context()))
		time.Sleep(100 * time.Millisecond) // for the probes of the other nodes
		noError(b, send(b.Context()))

		if !onFirst.Load() {
			return errors.New("the Go SDK prefers another node")
		}
		return nil
	}))
	return &loadClient{name: "go", rate: decryptRate, send: send, release: onFirst.Load}
}

// pythonClient decrypts through an application that uses the Python SDK's defaults.
func (c *realCluster) pythonClient(b *testing.B, first *Node, ciphertext Ciphertext) *loadClient {
	app := NewProcess(b, Spec{
		Name: "python", Path: "/usr/bin/python3", Logs: logDir(b),
		Args: []string{"testdata/decrypt.py", c.serverList(first), ciphertext.Right, hex.EncodeToString(ciphertext.Frame)},
		Env: []string{
			"PYTHONPATH=../../../api/python/src",
			"CRYPTOSERVE_HOME=" + b.TempDir(),
			"CRYPTOSERVE_CA=" + filepath.Join(c.dirs[0], "ca.pem"),
			"CRYPTOSERVE_TOKEN=" + c.right(ciphertext.Right).token,
			"CRYPTOSERVE_TOKEN_FILE=",
		},
	})
	noError(b, app.Start(b.Context()))

	caller := NewCaller(nil, requestDeadline)
	b.Cleanup(caller.Close)
	return &loadClient{
		name: "python", rate: decryptRate,
		send: func(ctx context.Context) error { return caller.Do(ctx, http.MethodPost, app.URL(), "", nil).failure() },
		release: func() bool {
			reply := caller.Do(b.Context(), http.MethodGet, app.URL(), "", nil)
			return string(reply.Body) == apiURL(first)
		},
	}
}
