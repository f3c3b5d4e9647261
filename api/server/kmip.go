package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/server/kmip"
	"cryptoserve/api/server/kmip/transport"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/usecase"
)

// KMIPConfig configures the KMIP port.
type KMIPConfig struct {
	TLS     *tls.Config // see KMIPTLSConfig
	Version string      // of the node, which Query reports
	// LegacyTLS reports whether TLS 1.2 cipher suites with CBC or RSA key exchange are allowed. It may be nil.
	LegacyTLS func(context.Context) bool
	// CRL returns the DER-encoded CRL that the port serves over plain HTTP at a URL path. It may be nil.
	CRL func(path string) ([]byte, error)
}

// KMIPTLSConfig returns the TLS settings of the KMIP port: TLS 1.2 or 1.3, with a mandatory client certificate.
func KMIPTLSConfig(getCertificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)) *tls.Config {
	return transport.TLSConfig(getCertificate)
}

// otherOperation is the name under which unknown operations and rejected messages are counted.
const otherOperation = "other"

// kmipPort connects the KMIP transport to the KMIP handler. It admits each batch item like an API request.
type kmipPort struct {
	server                  *Server
	transport               *transport.Server
	handler                 *kmip.Handler
	legacyTLS               func(context.Context) bool
	handshakes, connections *quota.Pool
	stats                   map[string]*routeStats // by operation
}

func newKMIPPort(s *Server, settings *KMIPConfig) *kmipPort {
	c := &s.config
	p := &kmipPort{
		server: s, handler: kmip.New(kmip.Config{Engine: c.Engine, Now: c.Now, Version: settings.Version}),
		handshakes: quota.NewPool(quota.KMIPHandshakes()), connections: quota.NewPool(quota.KMIPConnections()),
		stats: map[string]*routeStats{otherOperation: newRouteStats()}, legacyTLS: settings.LegacyTLS,
	}
	for _, operation := range kmip.Operations() {
		p.stats[operation] = newRouteStats()
	}
	p.transport = transport.New(transport.Config{
		Handler: p, TLS: settings.TLS, Handshakes: p.handshakes, Connections: p.connections, Memory: s.memory,
		ProxyProtocol: c.ProxyProtocol, Log: c.Log, LegacyTLS: settings.LegacyTLS, CRL: settings.CRL,
	})
	return p
}

// ServeKMIP accepts KMIP connections on l and closes l before returning. It returns nil after Shutdown is called
// or KMIP is disabled. If the caller closes l, the connections stay open and the error is net.ErrClosed.
func (s *Server) ServeKMIP(l net.Listener) error {
	p := s.kmip.Load()
	if p == nil {
		return errors.Join(errors.New("api: Config.KMIP is not set"), l.Close())
	}
	return p.transport.Serve(l)
}

// shutdownKMIP starts to drain the KMIP port, and returns a function that waits for the result.
func (s *Server) shutdownKMIP(ctx context.Context) (wait func() error) {
	p := s.kmip.Load()
	if p == nil {
		return func() error { return nil }
	}
	result := make(chan error, 1)
	go func() { result <- p.transport.Shutdown(ctx) }()
	return func() error { return <-result }
}

// KMIPTraffic holds the statistics of the KMIP port since the server started.
type KMIPTraffic struct {
	Operations  []Traffic         // of batch items; Operation is the KMIP name or "other"
	Connections map[string]uint64 // connection attempts by outcome
}

// KMIPTraffic returns the statistics of the KMIP port, which are empty if it is disabled.
func (s *Server) KMIPTraffic() (t KMIPTraffic) {
	p := s.kmip.Load()
	if p == nil {
		return t
	}
	for operation, stats := range p.stats {
		t.Operations = append(t.Operations, stats.snapshot("", operation))
	}
	t.Connections = p.transport.Attempts()
	return t
}

func (p *kmipPort) Ready() error { return p.server.config.Ready() }

func (p *kmipPort) Authenticate(ctx context.Context, c *transport.Client) (quota.Caller, error) {
	it := &kmipItem{kmipMessage: &kmipMessage{port: p, client: c}, call: usecase.Call{Source: c.Address}}
	var err error
	it.call.Subject, err = p.server.authenticate(ctx, &it.call, it)
	return it.call.Caller(), p.explain(err, c.Certificate)
}

// Serve verifies the certificate before the request is decoded. Run verifies it again for each batch item.
func (p *kmipPort) Serve(ctx context.Context, c *transport.Client, request, out []byte) (response []byte, keepOpen bool) {
	caller, err := p.Authenticate(ctx, c)
	if err != nil {
		return p.Reject(ctx, c, request, out, err)
	}
	m := &kmipMessage{port: p, client: c, caller: caller}
	defer m.memory.Release()
	defer func() {
		if v := recover(); v != nil {
			err := p.server.logPanic(p.server.requestIDs.Next(), "KMIP", v)
			response, _ = p.Reject(ctx, c, request, out, err)
		}
	}()
	response = p.handler.Serve(ctx, m, request, out)
	return response, !m.last
}

func (p *kmipPort) Reject(ctx context.Context, c *transport.Client, request, out []byte, cause error) ([]byte, bool) {
	m := &kmipMessage{port: p, client: c}
	err := m.Run(ctx, kmip.Item{}, func(context.Context, *usecase.Call) error { return cause })
	return kmip.AppendError(out, request, err), !m.last
}

// explain rewords an authentication error. It tells the client only what it can read from its own certificate.
func (p *kmipPort) explain(err error, certificate *x509.Certificate) error {
	if fault.Of(err) != fault.Unauthenticated {
		return err
	}
	detail := "the client certificate is not enrolled, or its application is disabled; see 'cryptoserve kmip clients'"
	switch now := p.server.config.Now(); {
	case now.After(certificate.NotAfter):
		detail = "the client certificate expired at " + certificate.NotAfter.UTC().Format(time.RFC3339) +
			"; an administrator can renew it with 'cryptoserve kmip renew CLIENT'"
	case now.Before(certificate.NotBefore):
		detail = "the client certificate is not valid before " + certificate.NotBefore.UTC().Format(time.RFC3339) +
			"; check the node's clock"
	case !certfile.AllowsUsage(certificate, x509.ExtKeyUsageClientAuth):
		detail = "the certificate does not allow client authentication; an owner can issue one with 'cryptoserve kmip enroll NAME'"
	}
	return fault.Wrap(fault.Unauthenticated, "kmip.authenticate", detail, err)
}

// kmipMessage runs the batch items of one message. It implements kmip.Runner.
type kmipMessage struct {
	port   *kmipPort
	client *transport.Client
	caller quota.Caller
	memory quota.Hold // for the response, until the transport takes it over
	last   bool       // the connection closes after the response
}

// Reserve counts a response against the client's request memory while it is built.
func (m *kmipMessage) Reserve(bytes int) error {
	if bytes <= quota.RequestBytes { // the transport has charged this much
		return nil
	}
	if m.memory.Acquired() {
		return m.memory.Resize(int64(bytes))
	}
	return m.port.server.memory.Acquire(&m.memory, &m.caller, int64(bytes))
}

// Run admits, executes, audits and counts one batch item.
func (m *kmipMessage) Run(ctx context.Context, item kmip.Item, do func(context.Context, *usecase.Call) error) error {
	s, stats := m.port.server, m.port.stats[item.Operation]
	if stats == nil {
		item.Operation, stats = otherOperation, m.port.stats[otherOperation]
	}
	item.Action = cmp.Or(item.Action, rbac.Request)
	it := &kmipItem{m, item, usecase.Call{Start: time.Now(), RequestID: s.requestIDs.Next(), Source: m.client.Address}}
	call := &it.call
	err := it.execute(ctx, do)
	if err == nil {
		stats.latency.Observe(time.Since(call.Start))
		return nil
	}
	resource := "KMIP " + item.Operation
	if certificate := m.client.Certificate; call.Subject == nil {
		fingerprint := sha256.Sum256(certificate.Raw)
		resource = fmt.Sprintf("KMIP certificate %.64q sha256:%x", certificate.Subject.CommonName, fingerprint[:8])
	}
	err = s.auditRejection(ctx, call, item.Action, resource, err)
	code := problem.Of(err).Code
	stats.recordRejection(code)
	if problem.IsServerError(code) {
		s.logServerError(s.config.Log.With("request_id", call.RequestID, "kmip_operation", item.Operation), code, err)
	}

	m.last = m.last || m.port.closesAfter(call, err)
	return s.nameCause(err)
}

// kmipStallPatience is how long KMIP connections outlive a stalled audit disk. Many clients never reconnect, so a short
// stall must not cost them their connection. A partitioned node keeps its connections about as long.
const kmipStallPatience = 15 * time.Second

// closesAfter reports whether a connection closes after a rejection. That makes the client try another node, or present
// a renewed certificate.
func (p *kmipPort) closesAfter(call *usecase.Call, err error) bool {
	if errors.Is(err, errAuditStalled) {
		return p.server.auditStall() > kmipStallPatience
	}
	if call.Subject == nil {
		return true
	}
	return fault.Of(err).Retryable() && p.Ready() != nil
}

// kmipItem is one batch item of a message. It implements applicant.
type kmipItem struct {
	*kmipMessage
	kmip.Item

	call usecase.Call
}

func (it *kmipItem) verifyCredential() (*rbac.Subject, error) {
	return it.port.server.config.Auth.Certificate(it.client.Certificate)
}

// preauthorize leaves the decision to the operation while the node has no read lease, because KMIP operations wait for
// the end of a leader election.
func (it *kmipItem) preauthorize(ctx context.Context) error {
	engine := it.port.server.config.Engine
	if it.Bytes <= baseBodyBytes || it.Action == rbac.Request || !engine.Admission.HasLease() {
		return nil
	}
	return engine.Admission.Preauthorize(ctx, &it.call, it.Action)
}

func (it *kmipItem) reserveRequest() error { return it.Reserve(it.Memory) }

var errKMIPDisabled = fault.New(fault.Unavailable, "kmip.admit", "KMIP has been disabled; an operator can set kmip.listen")

var errKMIPLegacyTLS = fault.New(fault.Unavailable, "kmip.admit",
	"this connection's cipher suite is no longer allowed; use ECDHE with AES-GCM, or have an operator set kmip.allow_legacy_tls")

// execute does not call Admission.CatchUp, because the use cases of KMIP objects wait for the Raft log only if they must.
func (it *kmipItem) execute(ctx context.Context, do func(context.Context, *usecase.Call) error) (err error) {
	s := it.port.server
	defer func() {
		if v := recover(); v != nil {
			err = s.logPanic(it.call.RequestID, "KMIP "+it.Operation, v)
		}
	}()
	if s.config.AwaitSettings != nil {
		it.call.Recheck = s.config.AwaitSettings(ctx)
	}
	if s.kmip.Load() != it.port {
		return errKMIPDisabled
	}
	if it.client.LegacyTLS && !it.port.legacyTLS(ctx) {
		return errKMIPLegacyTLS
	}
	if err := s.admit(ctx, &it.call, it.Action, it); err != nil {
		return it.port.explain(err, it.client.Certificate)
	}
	ctx, cancel := workContext(ctx, &it.call, s.config.Limits.KeyTimeout)
	defer cancel()

	outcome := do(ctx, &it.call)
	return s.config.Engine.Admission.ConfirmWithdrawal(ctx, &it.call, it.Action, outcome)
}
