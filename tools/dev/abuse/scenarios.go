package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"
)

// scenario is an abusive traffic pattern. Every scenario is limited in volume and duration.
type scenario struct {
	name string
	run  func(ctx context.Context, n *node)
}

const (
	maxConnections = 5000
	openAtOnce     = 16
)

var scenarios = []scenario{
	{"idle connections", func(ctx context.Context, n *node) {
		holdConnections(ctx, maxConnections, func() io.Closer { return dialAndWrite(n, "", "GET /health/live HTTP/1.1\r\nHost: x\r\n\r\n") })
	}},
	{"stalled TLS handshakes", func(ctx context.Context, n *node) {
		holdConnections(ctx, maxConnections, func() io.Closer {
			c, err := net.DialTimeout("tcp", n.address, time.Second)
			if err != nil {
				return nil
			}
			_, _ = c.Write([]byte{22, 3, 1, 2, 0, 1}) // the first bytes of a 512-byte ClientHello record
			return c
		})
	}},
	{"incomplete headers", func(ctx context.Context, n *node) {
		holdConnections(ctx, maxConnections, func() io.Closer {
			return dialAndWrite(n, "", "GET / HTTP/1.1\r\nHost: x\r\nX-Long: "+strings.Repeat("x", 12<<10))
		})
	}},
	{"incomplete bodies, HTTP/1.1", func(ctx context.Context, n *node) {
		holdConnections(ctx, maxConnections, func() io.Closer {
			return dialAndWrite(n, "", "POST /api/v1/auth/login HTTP/1.1\r\nHost: x\r\nContent-Length: 65536\r\n\r\n"+strings.Repeat(" ", 60_000))
		})
	}},
	{"incomplete bodies, HTTP/2", func(ctx context.Context, n *node) {
		holdConnections(ctx, 200, func() io.Closer { return streams(n, "/api/v1/auth/login", 65535, 500) })
	}},
	{"unread small responses, HTTP/2", func(ctx context.Context, n *node) {
		holdConnections(ctx, 500, func() io.Closer { return streams(n, "/health/live", 0, 0) })
	}},
	{"unread large responses, HTTP/2", func(ctx context.Context, n *node) {
		holdConnections(ctx, 500, func() io.Closer { return streams(n, "/openapi.yaml", 0, 0) })
	}},
	{"stalled streams", func(ctx context.Context, n *node) {
		holdConnections(ctx, 500, func() io.Closer {
			return dialAndWrite(n, "", "POST /api/v1/crypto/encrypt?context=user-pii HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer "+n.token+
				"\r\nContent-Type: application/octet-stream\r\nContent-Length: 1000000000\r\n\r\n"+strings.Repeat("x", 100_000))
		})
	}},
	{"password hashing", func(ctx context.Context, n *node) {
		const work = `{"algorithm":"Argon2id","secret":"eHh4eHh4eHh4eHh4eHh4eA==","salt":"eXl5eXl5eXl5eXl5eXl5eQ==","output_bytes":32}`
		holdConnections(ctx, 200, func() io.Closer {
			return dialAndWrite(n, "", fmt.Sprintf("POST /api/v1/crypto/kdf HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
				n.token, len(work), work))
		})
	}},
}

// holdConnections opens connections to the node, up to the given maximum, and holds them until ctx is canceled. At the
// maximum, it continually replaces the oldest connections with new ones.
func holdConnections(ctx context.Context, most int, open func() io.Closer) {
	var all sync.WaitGroup
	for range openAtOnce {
		all.Go(func() {
			var mine []io.Closer
			for ctx.Err() == nil {
				if len(mine) == most/openAtOnce {
					_ = mine[0].Close()
					mine = mine[1:]
				}
				if c := open(); c != nil {
					mine = append(mine, c)
				}
			}
			for _, c := range mine {
				_ = c.Close()
			}
		})
	}
	all.Wait()
}

// dialAndWrite opens a TLS connection to the node and writes the given data to it. It returns nil if the connection
// cannot be established.
func dialAndWrite(n *node, protocol, words string) io.Closer {
	config := n.tls.Clone()
	if protocol != "" {
		config.NextProtos = []string{protocol}
	}
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: 2 * time.Second}, "tcp", n.address, config)
	if err != nil {
		return nil
	}
	_ = c.SetWriteDeadline(time.Now().Add(2 * time.Second))
	_, _ = io.WriteString(c, words)
	return c
}

// streams opens an HTTP/2 connection (RFC 9113) with the given initial flow-control window and starts 100 requests on
// it. If body is positive, it sends that many bytes of each request body and leaves the requests unfinished.
func streams(n *node, path string, window uint32, body int) io.Closer {
	var b bytes.Buffer
	frame := func(kind, flags byte, stream uint32, payload []byte) {
		head := binary.BigEndian.AppendUint32(nil, uint32(len(payload))<<8|uint32(kind)) //nolint:gosec // G115: the length is small
		b.Write(binary.BigEndian.AppendUint32(append(head, flags), stream))
		b.Write(payload)
	}
	b.WriteString("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
	frame(4, 0, 0, binary.BigEndian.AppendUint32([]byte{0, 4}, window))
	method, flags := byte(0x82), byte(5) // GET with END_STREAM
	if body > 0 {
		method, flags = 0x83, 4
	}
	// HPACK header fields (RFC 7541): method, scheme, path and authority.
	head := append([]byte{method, 0x87, 4, byte(len(path))}, path...) //nolint:gosec // G115: the paths are short and defined by this tool
	head = append(head, 1, 1, 'x')
	for i := range uint32(100) {
		frame(1, flags, 2*i+1, head)
	}
	for i := range uint32(100) {
		if body > 0 {
			frame(0, 0, 2*i+1, bytes.Repeat([]byte{' '}, body))
		}
	}
	return dialAndWrite(n, "h2", b.String())
}
