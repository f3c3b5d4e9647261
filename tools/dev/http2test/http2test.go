// Package http2test is a frame-level HTTP/2 client, with which tests observe a server's limits and its shutdown.
package http2test

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// Initial values from RFC 9113 section 6.5.2.
const (
	initialWindow      = 65_535
	initialHeaderTable = 4096
)

// Limits are the limits that a server announces. HeaderBytes is 320 more than http.Server.MaxHeaderBytes, because HTTP/2
// counts an overhead for each field.
type Limits struct {
	Streams, FrameBytes, HeaderBytes, StreamWindow, ConnWindow uint32
}

// Conn is a client connection. Its methods fail the test on an error, or if the server is silent for a minute.
type Conn struct {
	Limits Limits // set by Dial

	t      testing.TB
	conn   *tls.Conn
	framer *http2.Framer
}

// Dial connects to a server and reads its limits.
func Dial(t testing.TB, address string, settings *tls.Config) *Conn {
	t.Helper()
	raw, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	c := Start(t, raw, settings)

	announced := await[*http2.SettingsFrame](c)
	c.Limits.Streams, _ = announced.Value(http2.SettingMaxConcurrentStreams)
	c.Limits.FrameBytes, _ = announced.Value(http2.SettingMaxFrameSize)
	c.Limits.HeaderBytes, _ = announced.Value(http2.SettingMaxHeaderListSize)
	c.Limits.StreamWindow, _ = announced.Value(http2.SettingInitialWindowSize)
	c.Limits.ConnWindow = initialWindow + await[*http2.WindowUpdateFrame](c).Increment

	c.must(c.framer.WriteSettingsAck())
	return c
}

// Start negotiates HTTP/2 on an open connection, and closes it when the test ends.
func Start(t testing.TB, raw net.Conn, settings *tls.Config) *Conn {
	t.Helper()
	settings = settings.Clone()
	settings.NextProtos = []string{http2.NextProtoTLS}
	if settings.ServerName == "" {
		settings.ServerName, _, _ = net.SplitHostPort(raw.RemoteAddr().String())
	}

	c := &Conn{t: t, conn: tls.Client(raw, settings)}
	t.Cleanup(c.Close)
	c.framer = http2.NewFramer(c.conn, c.conn)
	c.framer.ReadMetaHeaders = hpack.NewDecoder(initialHeaderTable, nil)

	_, err := io.WriteString(c.conn, http2.ClientPreface)
	c.must(err)
	c.must(c.framer.WriteSettings())
	return c
}

// Close closes the connection.
func (c *Conn) Close() { _ = c.conn.Close() }

// Get sends the connection's only request.
func (c *Conn) Get(path string) {
	c.t.Helper()
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for name, value := range map[string]string{":method": "GET", ":scheme": "https", ":authority": "localhost", ":path": path} {
		c.must(encoder.WriteField(hpack.HeaderField{Name: name, Value: value}))
	}

	c.must(c.framer.WriteHeaders(http2.HeadersFrameParam{
		StreamID: 1, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true,
	}))
}

// AwaitStatus returns the status code of the response.
func (c *Conn) AwaitStatus() string {
	c.t.Helper()
	return await[*http2.MetaHeadersFrame](c).PseudoValue("status")
}

// AwaitGoAway waits until the server announces a graceful close.
func (c *Conn) AwaitGoAway() {
	c.t.Helper()
	if code := await[*http2.GoAwayFrame](c).ErrCode; code != http2.ErrCodeNo {
		c.t.Fatalf("got GOAWAY with %v, want NO_ERROR", code)
	}
}

// await discards frames until one has the given type.
func await[F http2.Frame](c *Conn) F {
	c.t.Helper()
	c.must(c.conn.SetReadDeadline(time.Now().Add(time.Minute)))

	for {
		frame, err := c.framer.ReadFrame()
		wanted, ok := frame.(F)
		if err != nil {
			c.t.Fatalf("waiting for %T: %v", wanted, err)
		}
		if ok {
			return wanted
		}
	}
}

func (c *Conn) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}
