package server

import (
	"net/http"
	"time"

	"github.com/julienschmidt/httprouter"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/internal/conn"
	"cryptoserve/api/server/vault"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
)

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
func (s *Server) serve(row *route, w http.ResponseWriter, r *http.Request, params httprouter.Params) {
	if row.stream != nil && isStream(r.Header) {
		row = row.stream
	}

	x := s.exchanges.Get().(*exchange)
	s.serveExchange(x, row, w, r, params)
}

// serveExchange handles one request with an exchange from the pool.
func (s *Server) serveExchange(x *exchange, row *route, w http.ResponseWriter, r *http.Request, params httprouter.Params) {
	x.server = s
	x.begin(row, w, r, params)

	// x.run recovers from panics in handlers. A panic outside x.run reaches net/http, which only closes the connection,
	// so the request's resources are released in a deferred call.
	defer x.finish()

	err := x.run()
	x.completeResponse(err)
	x.log()
	x.responded = true
}

// begin prepares a pooled exchange for a request.
func (x *exchange) begin(row *route, w http.ResponseWriter, r *http.Request, params httprouter.Params) {
	x.route = row
	x.w = w
	x.r = r
	x.params = params
	x.bodyUnread = r.ContentLength != 0

	x.status = http.StatusOK
	x.contentType = conn.ApplicationJSON
	x.reusable = true

	x.call.Start = time.Now()
	x.call.RequestID = x.server.requestIDs.For(r)
	x.call.Source = x.server.clientAddress(r)
	x.call.UserAgent = r.UserAgent()
	x.call.Background = len(r.Header[backgroundHeader]) > 0
	noteOrigin(&x.call, r.Header)
	x.call.Recheck, _ = r.Context().Value(recheckKey{}).(func(bool) error)
}

// run admits the request, reads its body and handles it, but does not write the buffered response. It converts a panic
// to an error of kind Internal.
func (x *exchange) run() (err error) {
	defer func() {
		x.endList()
		if cause := recover(); cause != nil {
			x.reusable = false
			err = x.server.logPanic(x.call.RequestID, x.route.path, cause)
		}
	}()

	if !x.hasCredential() {
		if err := x.limitAnonymous(); err != nil {
			return err
		}
		defer x.releaseAnonymousSlot()
	}

	if err := x.checkHeaderSize(); err != nil {
		return err
	}
	if err := x.admit(); err != nil {
		return x.confirmInvalidCredential(err)
	}
	if err := x.checkQueryAllowed(); err != nil {
		return err
	}

	// A stream's handler reads the body itself. It may wait for its client, so its connection is not marked busy.
	if !x.route.streams {
		if err := x.readBody(); err != nil {
			return err
		}

		x.setBusy(true)
		defer x.setBusy(false)
	}

	return x.callHandler()
}

// callHandler runs the route's handler for an admitted request, within the route's timeout.
func (x *exchange) callHandler() error {
	if x.route.timeout > 0 {
		ctx, cancel := x.workContext()
		defer cancel()
		x.r = x.r.WithContext(ctx)
	}

	return x.confirmWithdrawal(x.handle())
}

// handle catches up with the Raft log if the route needs that, and runs its handler.
func (x *exchange) handle() error {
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

// finish releases the resources of the exchange.
func (x *exchange) finish() {
	x.releaseReservation()
	if x.responded && x.reusable {
		x.recycle()
	}
}

// recycle zeroizes the secrets of the exchange and returns it to the pool.
func (x *exchange) recycle() {
	x.releaseInputs()

	if x.route.secretResponse {
		clear(x.out)
	}
	if x.outShared {
		x.out = nil
		x.outShared = false
	}
	x.out = codec.Recycle(x.out)

	x.w = nil
	x.r = nil
	x.params = nil
	x.route = nil
	x.transfer = nil
	x.call = usecase.Call{}

	x.encrypt = encryption.EncryptRequest{}
	x.decrypt = encryption.DecryptRequest{}
	x.batch = encryption.BatchRequest{}

	x.problemCode = ""
	x.err = nil
	x.responded = false
	x.listStarted = false

	x.server.exchanges.Put(x)
}
