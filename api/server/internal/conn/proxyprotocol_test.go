package conn

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/iotest"

	"cryptoserve/engine/access/quota"
)

const (
	v1Header    = "PROXY TCP4 192.0.2.7 198.51.100.1 4711 443\r\n"
	v2Signature = "\r\n\r\n\x00\r\nQUIT\n"
	v2Header    = v2Signature + "\x21\x11\x00\x0c\xc0\x00\x02\x07\xc6\x33\x64\x01\x12\x67\x01\xbb"
	payload     = "\x16\x03\x01 stands for a TLS handshake"
)

func TestPreamble(t *testing.T) {
	const none, invalid = "", "invalid"
	for name, tt := range map[string]struct{ header, source string }{
		"no header":      {"", none},
		"v1":             {v1Header, "192.0.2.7:4711"},
		"v1 IPv6":        {"PROXY TCP6 2001:db8::7 2001:db8::1 4711 443\r\n", "[2001:db8::7]:4711"},
		"v1 UNKNOWN":     {"PROXY UNKNOWN\r\n", none},
		"v1 bad address": {"PROXY TCP4 192.0.2 198.51.100.1 4711 443\r\n", invalid},
		"v1 too long":    {"PROXY " + strings.Repeat("x", 500), invalid},
		"v2":             {v2Header, "192.0.2.7:4711"},
		"v2 with a TLV": {
			strings.Replace(v2Header, "\x00\x0c", "\x02\x0f", 1) + "\x04\x02\x00" + strings.Repeat("\x00", 512),
			"192.0.2.7:4711",
		},
		"v2 LOCAL":              {v2Signature + "\x20\x00\x00\x00", none},
		"v2 LOCAL with address": {strings.Replace(v2Header, "\x21", "\x20", 1), none},
		"v2 UDP":                {strings.Replace(v2Header, "\x21\x11", "\x21\x12", 1), none},
		"v2 bad version":        {strings.Replace(v2Header, "\x21", "\x31", 1), invalid},
	} {
		for _, split := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.DataErrReader} {
			r := bufio.NewReaderSize(split(strings.NewReader(tt.header+payload)), 2*maxV1HeaderBytes)
			p := readPreamble(r, true)
			source := none
			if p.err != nil {
				source = invalid
			} else if p.source != nil {
				source = p.source.String()
			}
			rest, _ := io.ReadAll(r)
			if source != tt.source || p.err == nil && (string(p.unread)+string(rest) != payload || p.proxied != (tt.header != "")) {
				t.Errorf("%s: got %+v followed by %q, want the source %q", name, p, rest, tt.source)
			}
		}
		p := readPreamble(bufio.NewReader(strings.NewReader(tt.header+payload)), false)
		if errors.Is(p.err, errUnlistedProxy) != (tt.header != "") || p.source != nil {
			t.Errorf("%s from an unlisted address: %+v", name, p)
		}
	}
}

// listen returns a function that connects to a new listener, sends text, and returns the accepted connection.
func listen(t *testing.T, p *ProxyProtocol, capacity int64) func(text string) *Conn {
	t.Helper()
	raw, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := NewListener(raw, quota.NewPool(quota.Connections().WithCapacity(capacity)), p, func(err error) { t.Error(err) })
	t.Cleanup(func() { _ = l.Close() })
	return func(text string) *Conn {
		t.Helper()
		client, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		if _, err := io.WriteString(client, text); err != nil {
			t.Fatal(err)
		}
		accepted, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = accepted.Close() })
		return From(accepted)
	}
}

var loopback = []net.IPNet{{IP: net.IPv4(127, 0, 0, 1), Mask: net.CIDRMask(32, 32)}}

func TestUnlistedProxyIsRejectedAndLogged(t *testing.T) {
	var log bytes.Buffer
	p := NewProxyProtocol(nil, slog.New(slog.NewTextHandler(&log, nil)))
	p.rejectionLog.Interval = 0
	connect := listen(t, p, 100)
	for range 2 * LogBurst {
		if _, err := connect(v2Header + payload).Read(make([]byte, 1)); !errors.Is(err, errUnlistedProxy) {
			t.Fatalf("got %v, want errUnlistedProxy", err)
		}
	}
	if n := strings.Count(log.String(), "next_step="); n != LogBurst {
		t.Errorf("got %d log lines, want %d", n, LogBurst)
	}

	p.SetSenders(loopback)
	connect("PROXY TCP4 192.") // a stalled header must not delay the next connection
	c, got := connect(v2Header+payload), make([]byte, len(payload))
	if _, err := io.ReadFull(c, got); err != nil || string(got) != payload || c.LocalAddr().String() != "198.51.100.1:443" {
		t.Errorf("read %q at %s: %v", got, c.LocalAddr(), err)
	}
}

// TestQuotaFollowsTheClient checks that a full pool evicts a connection of the busiest client behind a proxy, rather
// than the proxy's oldest connection.
func TestQuotaFollowsTheClient(t *testing.T) {
	connect := listen(t, NewProxyProtocol(loopback, slog.New(slog.DiscardHandler)), 4)
	var quiet *Conn
	for i, client := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.2", "192.0.2.2", "192.0.2.3"} {
		c := connect(strings.Replace(v1Header, "192.0.2.7", client, 1))
		if got := c.RemoteAddr().String(); got != client+":4711" {
			t.Fatalf("got %s, want %s", got, client)
		}
		if i == 0 {
			quiet = c
		}
	}
	if err := quiet.Hold.Err(); err != nil {
		t.Error(err)
	}
}

func FuzzPreamble(f *testing.F) {
	f.Add(v1Header + payload)
	f.Add(v2Header + payload)
	f.Fuzz(func(t *testing.T, text string) {
		p := readPreamble(bufio.NewReader(strings.NewReader(text)), true)
		if p.err == nil && !p.proxied && (p.source != nil || !strings.HasPrefix(text, string(p.unread))) {
			t.Errorf("input without a header gave %+v", p)
		}
	})
}
