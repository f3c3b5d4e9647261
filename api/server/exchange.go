package server

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/julienschmidt/httprouter"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/internal/conn"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/server/vault"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
)

var connectionClose = []string{"close"}

// exchange holds the state and buffers of one request and its response. It is pooled and used by one goroutine at a
// time.
type exchange struct {
	server *Server
	w      http.ResponseWriter
	r      *http.Request
	params httprouter.Params
	route  *route
	call   usecase.Call

	body    []byte // the request's body
	decoder codec.Decoder
	result  []byte // destination buffer for the engine's result
	encrypt encryption.EncryptRequest
	decrypt encryption.DecryptRequest
	batch   encryption.BatchRequest
	vault   vault.Request

	transfer   *transfer // set while a stream is running
	bodyUnread bool      // the request body was not fully read
	outShared  bool      // out is shared between responses and must not be modified

	reservation   quota.Hold   // memory quota reserved from Server.memory
	reservedBytes int64        // body bytes included in reservation
	interrupter   *interrupter // aborts a stalled request; nil until it first waits for its client

	pacer *usecase.ListPacer // set while a list is produced

	listStarted      bool // part of a long list has been sent
	connBusy         bool // this request marks its connection as not idle; see setBusy
	hasAnonymousSlot bool // holds one of Server.anonymousSlots

	status      int
	contentType []string
	out         []byte // the response body
	problemCode string // the error code of the response, if any
	err         error  // the cause of the error, for logging
	responded   bool
	reusable    bool // false after a panic, when the buffers may still be referenced
}

// serve handles one request.
func (s *Server) serve(row *route, w http.ResponseWriter, r *http.Request, p httprouter.Params) {
	if row.stream != nil && isStream(r.Header) {
		row = row.stream
	}
	s.serveExchange(s.exchanges.Get().(*exchange), row, w, r, p)
}

// serveExchange handles one request with an exchange from the pool.
func (s *Server) serveExchange(x *exchange, row *route, w http.ResponseWriter, r *http.Request, p httprouter.Params) {
	x.server, x.w, x.r, x.params, x.route = s, w, r, p, row
	x.status, x.contentType = http.StatusOK, conn.ApplicationJSON
	x.call.Start = time.Now()
	x.call.RequestID = s.requestIDs.For(r)
	x.call.Source = s.clientAddress(r)
	x.call.UserAgent = r.UserAgent()
	x.call.Recheck, _ = r.Context().Value(recheckKey{}).(func(bool) error)
	x.reusable, x.bodyUnread = true, r.ContentLength != 0
	// x.run recovers from panics in handlers. A panic outside x.run reaches net/http, which only closes the connection,
	// so the request's resources are released in a deferred call.
	defer x.finish()

	err := x.run()
	switch {
	case !x.listStarted && (x.transfer == nil || !x.transfer.started):
		if err != nil {
			x.respondError(err)
		}
		if err != nil && s.pages != nil && conn.IsBrowserSignIn(r) {
			x.redirectFailedSignIn()
		} else {
			x.writeResponse()
		}
		if x.route.streams {
			x.linger()
		}
	case err != nil:
		x.abort(err)
	case x.transfer != nil:
		x.transfer.setTrailers()
	}
	x.log()
	x.responded = true
}

// finish releases the resources of the exchange.
func (x *exchange) finish() {
	x.releaseReservation()
	if x.responded && x.reusable {
		x.recycle()
	}
}

// errStandby has the kind that makes clients try another node.
var errStandby = fault.New(fault.StaleReplica, "api.standby",
	"this node is a standby and serves no requests; use a node of the primary site")

var errSealed = fault.New(fault.Unavailable, "api.sealed", "this node is sealed; use another node")

func (s *Server) isStandby() bool { return s.config.Standby != nil && s.config.Standby() }

// checkServing returns an error if the node must not start an audited request.
func (s *Server) checkServing(call *usecase.Call) error {
	select {
	case <-s.config.Sealing:
		return errSealed
	default:
	}
	if s.isStandby() {
		return errStandby
	}
	if s.config.Stopped != nil {
		if err := s.config.Stopped(); err != nil {
			return err
		}
	}
	if call.Recheck != nil {
		return call.Recheck(false)
	}
	return nil
}

// run authenticates and handles the request, but does not write the buffered response. It converts a panic to an error
// of kind Internal.
func (x *exchange) run() (err error) {
	defer func() {
		x.endList()
		if v := recover(); v != nil {
			x.reusable = false
			err = x.server.logPanic(x.call.RequestID, x.route.path, v)
		}
	}()
	if !x.hasCredential() {
		if x.r.ProtoMajor > 1 { // with HTTP/2, the connection limit does not limit requests
			if err := x.reserveRequest(); err != nil {
				return err
			}
		}
		x.acquireAnonymousSlot()
		defer x.releaseAnonymousSlot()
	}
	if err := x.checkHeaderSize(); err != nil {
		return err
	}
	if err := x.admit(); err != nil {
		return err
	}
	if x.acceptsInput() && !x.route.query && x.r.URL.RawQuery != "" {
		return &fault.Error{Kind: fault.Malformed, Op: "api.query", Detail: "this route does not accept query parameters"}
	}
	if !x.route.streams {
		if err := x.readBody(); err != nil {
			return err
		}
	}
	if !x.route.streams { // a stream may be waiting for its client, so it is not marked busy
		x.setBusy(true)
		defer x.setBusy(false)
	}
	if x.route.timeout > 0 {
		ctx, cancel := x.workContext()
		defer cancel()
		x.r = x.r.WithContext(ctx)
	}
	if x.route.access != accessPublic {
		if err := x.server.config.Engine.Admission.CatchUp(x.r.Context(), &x.call, x.route.action); err != nil {
			return err
		}
		if err := x.checkPlan(); err != nil {
			return err
		}
	}
	if x.route.audited() { // the handler may block, so do not hold the semaphore
		x.releaseAnonymousSlot()
	}
	if err := x.route.handle(x.server, x); err != nil {
		return err
	}
	return x.completeResult()
}

// admit runs the steps of Server.admit that apply to the route.
func (x *exchange) admit() error {
	switch {
	case x.route.access != accessPublic:
		err := x.server.admit(x.r.Context(), &x.call, x.route.action, x)
		x.discoverAfterAdmission(err)
		return err
	case !x.route.audited(): // health probes must work under load, and on a node that is not serving
		return nil
	}
	if err := x.server.checkServing(&x.call); err != nil {
		return err
	}
	return x.reserveRequest()
}

// preauthorize implements applicant. It leaves a body that exceeds the route's limit to readBody.
func (x *exchange) preauthorize(ctx context.Context) error {
	if err := x.resolveVaultRoute(ctx); err != nil {
		return err
	}
	length, limit := x.r.ContentLength, x.route.bodyBytes
	if length >= 0 && length <= baseBodyBytes || limit == 0 || length > limit || !x.acceptsInput() {
		return nil
	}
	if err := x.server.config.Engine.Admission.Preauthorize(ctx, &x.call, x.route.action); err != nil || x.route.adapted == nil {
		return err
	}
	return x.route.adapter.Preauthorize(ctx, x.route.adapted, &x.vault.Params, &x.call)
}

func (x *exchange) hasCredential() bool {
	h := x.r.Header
	if x.route.vault && vault.Token(h) != "" {
		return true
	}
	return len(h["Authorization"]) > 0 || len(h["Cookie"]) > 0 || x.r.TLS != nil && len(x.r.TLS.PeerCertificates) > 0
}

// acquireAnonymousSlot waits for a slot in the semaphore that limits concurrent unauthenticated requests. The limit
// keeps a flood of such requests from starving authenticated requests of CPU time. Call releaseAnonymousSlot before any
// blocking operation.
func (x *exchange) acquireAnonymousSlot() {
	x.server.anonymousSlots <- struct{}{}
	x.hasAnonymousSlot = true
}

func (x *exchange) releaseAnonymousSlot() {
	if x.hasAnonymousSlot {
		x.hasAnonymousSlot = false
		<-x.server.anonymousSlots
	}
}

// backgroundHeader marks a request that the console makes without a user's action.
const backgroundHeader = "Console-Background"

// verifyCredential implements applicant.
func (x *exchange) verifyCredential() (*rbac.Subject, error) {
	values := x.r.Header["Authorization"]
	switch {
	case x.route.vault:
		return x.verifyVaultToken()
	case len(values) == 0 && x.route.sdkCookie && x.hasSDKCookie():
		return x.authenticateSDK()
	case len(values) == 0 && len(x.r.CookiesNamed(sessionCookie)) > 0:
		return x.authenticateBrowser()
	case len(values) == 0 && x.r.TLS != nil && len(x.r.TLS.PeerCertificates) > 0:
		// Check the origin to prevent CSRF. Like cookies, client certificates are sent automatically with cross-site
		// requests.
		if err := x.checkSameOrigin(); err != nil {
			return nil, err
		}
		return x.server.config.Auth.Certificate(x.r.TLS.PeerCertificates[0])
	}
	if len(values) != 1 {
		// Treat a repeated Authorization header like a missing one, because a proxy and this node could pick different
		// values.
		return x.server.config.Auth.Authenticate("")
	}

	if len(x.r.Header[backgroundHeader]) > 0 {
		return x.server.config.Auth.AuthenticateIdle(values[0])
	}
	return x.server.config.Auth.Authenticate(values[0])
}

// acceptsInput reports whether the server validates and reads the request's query and body. It is false for unaudited
// routes, such as health probes, and for requests that match no route.
func (x *exchange) acceptsInput() bool { return x.route.known() && x.route.audited() }

// resource returns the resource name for the audit record of a rejected request, derived from the request path.
func (x *exchange) resource() string {
	if !x.route.known() {
		return x.r.Method + " " + x.r.URL.Path
	}
	if x.route.vault {
		return x.vault.Resource()
	}
	if len(x.params) == 0 {
		return ""
	}
	return x.params[0].Value
}

// readBody reads the body, if the route takes one, into x.body.
func (x *exchange) readBody() error {
	limit, length := x.route.bodyBytes, x.r.ContentLength
	switch {
	case !x.acceptsInput():
		return nil
	case limit == 0 && length == 0:
		return nil
	case limit == 0:
		return codec.Malformed("this route does not accept a request body")
	case length > limit:
		return codec.BodyTooLarge(limit)
	case length == 0:
		return nil
	}
	// Vault clients label their JSON with various media types.
	if !x.route.vault || len(x.r.Header["Content-Encoding"]) > 0 {
		if err := codec.CheckMediaType(x.r.Header); err != nil {
			return err
		}
	}
	var err error
	if length > 0 && length <= baseBodyBytes && x.call.Subject != nil {
		x.body = codec.Grow(x.body, int(length))[:length]
		_, err = io.ReadFull(x.r.Body, x.body)
	} else {
		err = x.readBodyIncrementally(length, limit)
	}
	if err != nil && fault.Of(err) == fault.Internal {
		return fault.Wrap(fault.Malformed, "api.body", "failed to read the complete request body", err)
	}
	x.bodyUnread = err != nil
	return err
}

// decodeFields decodes the request body into x.decoder, and releases the body before the handler allocates its result.
func (x *exchange) decodeFields(fields []codec.Field) error {
	err := x.decoder.DecodeFields(x.body, fields)
	x.releaseBody()
	return err
}

// releaseBody zeroizes a large request body and makes its buffer available to other requests.
func (x *exchange) releaseBody() {
	if cap(x.body) > codec.MaxRetainedBytes {
		clear(x.body)
		x.body = codec.Recycle(x.body)
	}
}

// releaseInputs zeroizes and releases every buffer except the response.
func (x *exchange) releaseInputs() {
	clear(x.body)
	x.decoder.Wipe()
	if x.route.vault {
		x.vault.Wipe()
	}
	if x.route.secretResponse {
		clear(x.result)
	}
	x.body, x.result = codec.Recycle(x.body), codec.Recycle(x.result)
}

// writeResponse sends the buffered response.
func (x *exchange) writeResponse() {
	h := x.w.Header()
	own := make([]string, 3)
	x.setCommonHeaders(h, own[0:1:1])
	own[1] = strconv.Itoa(len(x.out))
	h["Content-Length"] = own[1:2:2]
	if x.status == http.StatusNoContent {
		delete(h, "Content-Length")
		delete(h, "Content-Type")
	}
	if receipt := x.call.Receipt; receipt.Sequence != 0 {
		own[2] = receipt.String()
		h[receiptHeader] = own[2:3:3]
	}
	if took := x.call.FenceWait; took > 0 && x.status < http.StatusBadRequest {
		h[wire.FenceHeader] = []string{strconv.FormatInt(max(took.Microseconds(), 1), 10)}
	}
	if x.route.streams && x.r.ProtoMajor == 1 && x.r.ContentLength != 0 &&
		(x.transfer == nil || !x.transfer.body.EOF()) {
		// Close the connection instead of draining an upload of unbounded size.
		h["Connection"] = connectionClose
	}
	x.w.WriteHeader(x.status)
	if err := x.writeBody(); err != nil {
		// The HTTP/2 server may still be reading the buffer after it reports that the stream is closed, so do not
		// zeroize or reuse it.
		x.out = nil
	}
}

// setCommonHeaders sets the headers that every response has. id is a caller-allocated one-element slice that becomes
// the value of the X-Request-Id header.
func (x *exchange) setCommonHeaders(h http.Header, id []string) {
	h["Content-Type"] = x.contentType
	h["Cache-Control"] = conn.NoStore
	h["X-Content-Type-Options"] = conn.NoSniff
	id[0] = x.call.RequestID
	h["X-Request-Id"] = id
	if x.server.draining.Load() || x.server.hasPreviousTLS(x.r) {
		h["Connection"] = connectionClose
	}
}

// log records traffic statistics and logs server errors and slow requests. Other requests appear only in the audit log.
func (x *exchange) log() {
	took := time.Since(x.call.Start)
	x.recordTraffic(took)
	// Streams and long lists are never logged as slow, because their duration depends on the client.
	slow := took >= x.server.config.Limits.SlowRequest && !x.route.streams && !x.listStarted
	failed := x.status >= http.StatusInternalServerError
	if failed && x.route.vault && x.err != nil { // a KV write over a limit has such a status too
		failed = problem.Of(x.err).Status >= http.StatusInternalServerError
	}
	if !failed && !slow {
		return
	}
	log := x.server.config.Log.With("request_id", x.call.RequestID, "method", x.r.Method, "route", x.route.path,
		"status", x.status, "duration_us", took.Microseconds())
	switch {
	case x.problemCode == fault.Internal.Code(), x.problemCode != "" && failed:
		x.server.logServerError(log, x.problemCode, x.err)
	case slow:
		x.server.slowLog.Do(func() { log.Warn("slow request") })
	}
}

func (s *Server) logServerError(log *slog.Logger, code string, err error) {
	if code == fault.Internal.Code() {
		log.Error("request failed", "code", code, "error", err)
		return
	}
	// During an HSM or disk outage every request fails, so log at most one line per second. The audit log has the
	// individual requests.
	s.rejectionLog.Do(func() { log.Warn("request rejected", "code", code, "error", err) })
}

// recycle zeroizes the secrets of the exchange and returns it to the pool.
func (x *exchange) recycle() {
	x.releaseInputs()
	if x.route.secretResponse {
		clear(x.out)
	}
	if x.outShared {
		x.out, x.outShared = nil, false
	}
	x.out = codec.Recycle(x.out)
	x.w, x.r, x.params, x.route, x.transfer = nil, nil, nil, nil, nil
	x.call = usecase.Call{}
	x.encrypt, x.decrypt, x.batch = encryption.EncryptRequest{}, encryption.DecryptRequest{}, encryption.BatchRequest{}
	x.problemCode, x.err, x.responded, x.listStarted = "", nil, false, false
	x.server.exchanges.Put(x)
}
