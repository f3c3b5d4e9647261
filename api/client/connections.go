package client

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
)

// connectionTrace records the connection of one request.
type connectionTrace struct {
	sent atomic.Bool // the request has a connection, so part of it may have been sent
	conn atomic.Pointer[tls.Conn]
}

// attach returns the context for the request.
func (t *connectionTrace) attach(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		conn, _ := info.Conn.(*tls.Conn)
		t.conn.Store(conn)
		t.sent.Store(true)
	}})
}

// roundTrip sends a request, and records whether the node responded.
func (c *Client) roundTrip(req *http.Request) (*http.Response, error) {
	resp, err := c.http.Do(req)
	if err == nil {
		c.silence.end()
	}
	return resp, err
}

// retireConnection stops the reuse of an HTTP/2 connection on which a request was interrupted before its response.
// net/http does that only for HTTP/1.1, and would keep sending requests on a connection that a firewall has dropped.
// Requests in progress on the connection continue.
func (c *Client) retireConnection(node *clusterNode, trace *connectionTrace) {
	conn := trace.conn.Load()
	isHTTP2 := conn != nil && conn.ConnectionState().NegotiatedProtocol == "h2"
	if !isHTTP2 || node == nil || !node.retiring.CompareAndSwap(false, true) {
		return
	}

	go func() {
		defer node.retiring.Store(false)

		ctx, cancel := context.WithTimeout(context.Background(), livenessTimeout)
		defer cancel()

		req, err := c.newProbe(ctx, node)
		if err != nil {
			return
		}

		req.Close = true // makes this request the last one on its connection
		if resp, err := c.roundTrip(req); err == nil {
			_ = resp.Body.Close() // the response is not needed
		}
	}()
}

// doInterruptibly is like do, but returns as soon as the request is canceled. Over HTTP/1.1, net/http first waits for a
// read of the request body, which takes forever on an idle pipe.
func (c *Client) doInterruptibly(req *http.Request) (*http.Response, error) {
	type result struct {
		resp *http.Response
		err  error
	}
	ctx := req.Context()
	results := make(chan result)

	go func() {
		resp, err := c.do(req) //nolint:bodyclose // closed here or by the receiver
		select {
		case results <- result{resp, err}:
		case <-ctx.Done():
			if err == nil {
				_ = resp.Body.Close() // the caller has left
			}
		}
	}()

	select {
	case r := <-results:
		return r.resp, r.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
