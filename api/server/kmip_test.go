package server_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"cryptoserve/api/server"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/sys/certfile"
)

// kmipFixture is a server with a KMIP port and an enrolled client.
type kmipFixture struct {
	*fixture
	app        *entity.Application
	settings   *tls.Config
	port       string
	standby    atomic.Bool
	auditStall atomic.Int64 // a time.Duration
	sealing    chan struct{}
}

func newKMIPFixture(t *testing.T) *kmipFixture {
	f := &kmipFixture{sealing: make(chan struct{})}
	f.fixture = newFixture(t, func(c *server.Config) {
		c.KMIP, c.Standby = &server.KMIPConfig{TLS: server.KMIPTLSConfig(c.TLS.GetCertificate)}, f.standby.Load
		c.Sealing = f.sealing
		c.AuditStalled = func() time.Duration { return time.Duration(f.auditStall.Load()) }
		c.Ready = func() error {
			if f.standby.Load() || f.auditStall.Load() > 0 {
				return fault.New(fault.Unavailable, "test", "standby")
			}
			return nil
		}
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	f.Check(err)
	f.port = l.Addr().String()
	go func() { _ = f.server.ServeKMIP(l) }()

	key, request, err := certfile.NewClientKey(certfile.P256, "array")
	f.Check(err)
	client, err := f.Engine.Applications.EnrollKMIPClient(t.Context(), f.Call(), applications.KMIPEnrollment{
		Name: "array", KMIPCredential: applications.KMIPCredential{CSR: request, Lifetime: 24 * time.Hour},
	})
	f.Check(err)
	pair, err := tls.X509KeyPair(certfile.EncodePEM(client.Certificate), key)
	f.Check(err)
	f.app, f.settings = client.Application, &tls.Config{RootCAs: f.roots, Certificates: []tls.Certificate{pair}}
	return f
}

func (f *kmipFixture) dial() *tls.Conn {
	f.tb.Helper()
	c, err := tls.Dial("tcp", f.port, f.settings)
	f.Check(err)
	f.tb.Cleanup(func() { c.Close() })
	return c
}

// locate sends a Locate request and checks that its result contains want, which is "<nil>" for success.
func (f *kmipFixture) locate(c *tls.Conn, want string) {
	f.tb.Helper()
	stream, request := ttlv.NewStream(c, 0), kmip.NewRequestMessage(kmip.V1_2, &payloads.LocateRequestPayload{})
	var response kmip.ResponseMessage
	err := stream.RoundTrip(&request, &response)
	if err == nil {
		err = response.BatchItem[0].Err()
	}
	if !strings.Contains(fmt.Sprint(err), want) {
		f.tb.Fatalf("got %v, want %q", err, want)
	}
}

// wantClosed checks that the server ends the connection. It sends nothing, because a late request would cause a TCP reset.
func (f *kmipFixture) wantClosed(c *tls.Conn) {
	f.tb.Helper()
	f.Check(c.SetReadDeadline(time.Now().Add(time.Minute)))
	if rest, err := io.ReadAll(c); err != nil || len(rest) > 0 {
		f.tb.Fatalf("got %q, %v; want a closed connection", rest, err)
	}
}

func TestKMIPAuthentication(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change           func(*kmipFixture)
		open             bool // the connection was opened before the change
		want, cause, who string
	}{
		"unknown": {func(f *kmipFixture) {
			stranger, _ := selfSigned(f.tb)
			f.settings.Certificates = []tls.Certificate{*stranger}
		}, false, "not enrolled", "application", `"test"`},
		"disabled": {func(f *kmipFixture) {
			_, err := f.Engine.Applications.SetApplicationStatus(f.tb.Context(), enginetest.UserCall(alice), f.app.ID, entity.Disabled)
			f.Check(err)
		}, true, "application is disabled", "application", "app_array"},
		"expired": {func(f *kmipFixture) { f.Clock.Advance(25 * time.Hour) }, true, "expired at", "expired", "app_array"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newKMIPFixture(t)
			conn := f.dial()
			f.locate(conn, "<nil>")
			if c.change(f); !c.open {
				conn = f.dial()
			}
			f.locate(conn, c.want)
			if r := f.Audit.Last(t); r.Cause != c.cause || !strings.Contains(r.Resource, c.who) || r.Source != "127.0.0.1" {
				t.Errorf("audit record: %+v", r.Record)
			}
			f.wantClosed(conn)
		})
	}
}

func TestKMIPAdmission(t *testing.T) {
	t.Parallel()
	f := newKMIPFixture(t)
	f.settings.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS12, tls.VersionTLS13, tls.VersionTLS13} {
		f.settings.MaxVersion = version
		c := f.dial()
		if f.locate(c, "<nil>"); c.ConnectionState().DidResume {
			t.Errorf("%s resumed a session", tls.VersionName(version))
		}
		c.Close()
	}

	c := f.dial()
	f.changeSettings(func(s *entity.Settings) { s.SubjectRate = entity.Rate{PerSecond: 1, Burst: 1} })
	f.locate(c, "<nil>")
	f.locate(c, "too many requests from this subject; retry later") // the engine's clock does not advance
	traffic := f.server.KMIPTraffic()
	got := traffic.Operations[slices.IndexFunc(traffic.Operations, func(t server.Traffic) bool { return t.Operation == "Locate" })]
	if got.Answered != 5 || got.Refused["rate-limited"] != 1 || traffic.Connections["ok"] != 5 {
		t.Errorf("Locate: %d ok, %v; connections: %v", got.Answered, got.Refused, traffic.Connections)
	}

	f.standby.Store(true)
	f.locate(c, "is a standby")
	f.wantClosed(c)
	c.Close()
	if _, err := tls.Dial("tcp", f.port, f.settings); err == nil {
		t.Error("a standby completed a handshake")
	}

	f.Check(f.server.Shutdown(context.Background()))
	for _, h := range f.server.Held() {
		if h.Held != 0 {
			t.Errorf("%d of %s held after the shutdown", h.Held, h.Resource)
		}
	}
}

// TestSealRejectsRequestsOnOpenConnections covers the time between a seal and the end of the shutdown.
func TestSealRejectsRequestsOnOpenConnections(t *testing.T) {
	t.Parallel()
	const encrypt = postCrypto + `encrypt {"plaintext":"cA==","context":"user-pii"}`
	f := newKMIPFixture(t)
	c := f.dial()
	f.locate(c, "<nil>")
	f.mustRun(encrypt)

	close(f.sealing)
	f.locate(c, "is sealed")
	if a := f.run(encrypt); a.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("encrypt: %s: %s", a.Status, a.body)
	}
}
