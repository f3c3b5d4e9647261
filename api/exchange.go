package api

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/julienschmidt/httprouter"

	"cryptoserve/api/auth"
	"cryptoserve/api/internal/codec"
	"cryptoserve/api/internal/conn"
	"cryptoserve/api/wire"
	"cryptoserve/engine"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

var connectionClose = []string{"close"}

// exchange is one request and its answer, with all the memory they need. It belongs to one goroutine and is pooled.
type exchange struct {
	server *Server
	w      http.ResponseWriter
	r      *http.Request
	params httprouter.Params
	route  *route
	call   usecase.Call

	body    []byte // the request's body
	decoder codec.Decoder
	result  []byte // what the engine appends its result to
	encrypt engine.EncryptRequest
	decrypt engine.DecryptRequest
	batch   engine.BatchRequest

	transfer   *transfer // of a stream that is running
	bodyUnread bool      // there is a body that was not read to its end
	outShared  bool      // out is a document that all answers share

	reservation   quota.Hold   // what the request holds of Server.memory
	reservedBytes int64        // bytes of the body that are counted there
	interrupter   *interrupter // nil until the request has to wait for its client

	listStarted      bool // a long list is on its way
	hasListSlot      bool // one of Server.listSlots is taken
	connBusy         bool // the node works for the request: setBusy
	hasAnonymousSlot bool // one of Server.anonymousSlots is taken

	status      int
	contentType []string
	out         []byte // the answer's body
	problemCode string // code of the problem in the answer, if it is one
	err         error  // why, for the log
	responded   bool
	reusable    bool // nothing holds the memory any more, which is not sure after a panic
}

// serve answers one request.
func (s *Server) serve(row *route, w http.ResponseWriter, r *http.Request, p httprouter.Params) {
	if row.stream != nil && isStream(r.Header) {
		row = row.stream
	}
	x := s.exchanges.Get().(*exchange)
	x.server, x.w, x.r, x.params, x.route = s, w, r, p, row
	x.status, x.contentType = http.StatusOK, conn.ApplicationJSON
	x.call.Start = time.Now()
	x.call.RequestID = s.requestIDs.For(r)
	x.call.Source = s.clientAddress(r)
	x.call.UserAgent = r.UserAgent()
	x.reusable, x.bodyUnread = true, r.ContentLength != 0
	// A panic beyond run ends the connection and nothing else: what is held comes back.
	defer x.finish()

	err := x.run()
	switch {
	case !x.listStarted && (x.transfer == nil || !x.transfer.started):
		if err != nil {
			x.respondError(err)
		}
		x.writeResponse()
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

// run does everything up to the answer. A panic becomes an error of kind Internal.
func (x *exchange) run() (err error) {
	defer func() {
		if v := recover(); v != nil {
			x.reusable = false
			err = x.server.handlePanic(x, v)
		}
	}()
	if !x.hasCredential() {
		if x.r.ProtoMajor > 1 { // a connection has many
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
	if x.route.access != accessPublic {
		if x.call.Subject, err = x.authenticate(); err != nil {
			return err
		}
		if err := x.server.config.Engine.Admit(&x.call, x.route.action); err != nil {
			return err
		}
	}
	if x.route.audited() && !x.reservation.Acquired() { // a probe holds next to nothing, and must not fail because of others
		if err := x.reserveRequest(); err != nil {
			return err
		}
	}
	if x.acceptsInput() && !x.route.query && x.r.URL.RawQuery != "" {
		return &fault.Error{Kind: fault.Malformed, Op: "api.query", Detail: "the route takes no query parameters"}
	}
	if !x.route.streams {
		if err := x.readBody(); err != nil {
			return err
		}
	}
	if !x.route.streams { // a stream that stands still waits for its client
		x.setBusy(true)
		defer x.setBusy(false)
	}
	if x.route.timeout > 0 {
		ctx, cancel := context.WithTimeout(x.r.Context(), x.route.timeout)
		defer cancel()
		x.r = x.r.WithContext(ctx)
	}
	if x.route.access != accessPublic {
		if err := x.server.config.Engine.CatchUp(x.r.Context(), &x.call, x.route.action); err != nil {
			return err
		}
		if err := x.checkPlan(); err != nil {
			return err
		}
	}
	if x.route.audited() { // it may wait for others
		x.releaseAnonymousSlot()
	}
	return x.route.handle(x.server, x)
}

func (x *exchange) hasCredential() bool {
	h := x.r.Header
	return len(h["Authorization"]) > 0 || len(h["Cookie"]) > 0 || x.r.TLS != nil && len(x.r.TLS.PeerCertificates) > 0
}

// acquireAnonymousSlot limits how many requests without a credential use the CPU concurrently. A thousand of them at
// once would keep everybody else waiting for theirs. The turn ends with releaseAnonymousSlot, and before anything that
// waits.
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

// authenticate returns who makes the request. A credential may have been made on another node a moment ago: one that is
// not known is looked up once more.
func (x *exchange) authenticate() (*rbac.Subject, error) {
	subject, err := x.verifyCredential()
	if !auth.IsUnknownCredential(err) {
		return subject, err
	}
	if err := x.server.config.Engine.RetryCredential(x.r.Context(), &x.call, err); err != nil {
		return nil, err
	}
	return x.verifyCredential()
}

// verifyCredential authenticates the request against this node's current state.
func (x *exchange) verifyCredential() (*rbac.Subject, error) {
	values := x.r.Header["Authorization"]
	switch {
	case len(values) == 0 && x.route.sdkCookie && x.hasSDKCookie():
		return x.authenticateSDK()
	case len(values) == 0 && len(x.r.CookiesNamed(sessionCookie)) > 0:
		return x.authenticateBrowser()
	case len(values) == 0 && x.r.TLS != nil && len(x.r.TLS.PeerCertificates) > 0:
		// Any page can make a browser send its certificate.
		if err := x.checkSameOrigin(); err != nil {
			return nil, err
		}
		return x.server.config.Auth.Certificate(x.r.TLS.PeerCertificates[0])
	}
	if len(values) != 1 {
		// None, or several that a proxy and this node could read differently.
		return x.server.config.Auth.Authenticate("")
	}
	return x.server.config.Auth.Authenticate(values[0])
}

// acceptsInput reports whether query and body are looked at. Probes ignore theirs, and what no route takes is refused
// anyhow.
func (x *exchange) acceptsInput() bool { return x.route.known() && x.route.audited() }

// resource is what a refused request was about, as far as its path tells.
func (x *exchange) resource() string {
	if !x.route.known() {
		return x.r.Method + " " + x.r.URL.Path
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
		return codec.Malformed("the route takes no body")
	case length > limit:
		return codec.BodyTooLarge(limit)
	case length == 0:
		return nil
	}
	if err := codec.CheckMediaType(x.r.Header); err != nil {
		return err
	}
	if x.call.Subject != nil && (length < 0 || length > baseBodyBytes) {
		if err := x.server.config.Engine.Preauthorize(x.r.Context(), &x.call, x.route.action); err != nil {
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
		return fault.Wrap(fault.Malformed, "api.body", "the body could not be read to its end", err)
	}
	x.bodyUnread = err != nil
	return err
}

// writeResponse sends the buffered response.
func (x *exchange) writeResponse() {
	h := x.w.Header()
	own := make([]string, 3)
	x.setCommonHeaders(h, own[0:1:1])
	own[1] = strconv.Itoa(len(x.out))
	h["Content-Length"] = own[1:2:2]
	if receipt := x.call.Receipt; receipt.Sequence != 0 {
		own[2] = receipt.String()
		h[receiptHeader] = own[2:3:3]
	}
	if took := x.call.FenceWait; took > 0 && x.status < http.StatusBadRequest {
		h[wire.FenceHeader] = []string{strconv.FormatInt(max(took.Microseconds(), 1), 10)}
	}
	if x.route.streams && x.r.ProtoMajor == 1 && x.r.ContentLength != 0 &&
		(x.transfer == nil || !x.transfer.body.EOF()) {
		// What the client still sends is not read, however much it is.
		h["Connection"] = connectionClose
	}
	x.w.WriteHeader(x.status)
	if err := x.writeBody(); err != nil {
		// The HTTP/2 server may still be writing from the buffer when it reports that the stream has ended, so the
		// buffer is neither wiped nor used again.
		x.out = nil
	}
}

// setCommonHeaders sets the headers that every response has. id is where the request id has room.
func (x *exchange) setCommonHeaders(h http.Header, id []string) {
	h["Content-Type"] = x.contentType
	h["Cache-Control"] = conn.NoStore
	h["X-Content-Type-Options"] = conn.NoSniff
	id[0] = x.call.RequestID
	h["X-Request-Id"] = id
	if x.server.draining.Load() {
		h["Connection"] = connectionClose
	}
}

// log reports what an operator should look at. The audit log is the record of each request.
func (x *exchange) log() {
	took := time.Since(x.call.Start)
	x.recordTraffic(took)
	// How long a stream or a long list takes is its client's doing.
	slow := took >= x.server.config.Limits.SlowRequest && !x.route.streams && !x.listStarted
	if x.status < http.StatusInternalServerError && !slow {
		return
	}
	log := x.server.config.Log.With("request_id", x.call.RequestID, "method", x.r.Method, "route", x.route.path,
		"status", x.status, "duration_us", took.Microseconds())
	switch {
	case x.problemCode == fault.Internal.Code():
		log.Error("request failed", "code", x.problemCode, "error", x.err)
	case x.problemCode != "" && x.status >= http.StatusInternalServerError:
		// While the token or the disk is away every request is refused: a line a second says it. The audit log has them
		// all.
		x.server.rejectionLog.Do(func() { log.Warn("request refused", "code", x.problemCode, "error", x.err) })
	case slow:
		x.server.slowLog.Do(func() { log.Warn("slow request") })
	}
}

// recycle zeroizes the secrets of the exchange and returns it to the pool.
func (x *exchange) recycle() {
	clear(x.body)
	x.decoder.Wipe()
	if x.route.secretResponse {
		clear(x.result)
		clear(x.out)
	}
	if x.outShared {
		x.out, x.outShared = nil, false
	}
	x.body, x.result, x.out = codec.Recycle(x.body), codec.Recycle(x.result), codec.Recycle(x.out)
	x.w, x.r, x.params, x.route, x.transfer = nil, nil, nil, nil, nil
	x.call = usecase.Call{}
	x.encrypt, x.decrypt, x.batch = engine.EncryptRequest{}, engine.DecryptRequest{}, engine.BatchRequest{}
	x.problemCode, x.err, x.responded, x.listStarted = "", nil, false, false
	x.server.exchanges.Put(x)
}
