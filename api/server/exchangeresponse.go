package server

import (
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"cryptoserve/api/server/internal/conn"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
)

var connectionClose = []string{"close"}

// completeResponse sends what remains of the response to a request that ended with err.
func (x *exchange) completeResponse(err error) {
	streamStarted := x.transfer != nil && x.transfer.started
	headerSent := streamStarted || x.listStarted

	switch {
	case !headerSent:
		x.sendBuffered(err)
	case err != nil:
		x.abort(err)
	case x.transfer != nil:
		x.transfer.setTrailers()
	}
}

// sendBuffered sends the handler's result, or err if it is not nil.
func (x *exchange) sendBuffered(err error) {
	if err != nil {
		x.respondError(err)
	}

	failedSignIn := err != nil && x.server.pages != nil && conn.IsBrowserSignIn(x.r)
	if failedSignIn {
		x.redirectFailedSignIn()
	} else {
		x.writeResponse()
	}

	if x.route.streams {
		x.linger()
	}
}

// writeResponse sends the buffered response.
func (x *exchange) writeResponse() {
	// The values of three headers share one allocation.
	values := make([]string, 3)
	requestID := values[0:1:1]
	contentLength := values[1:2:2]
	receipt := values[2:3:3]

	header := x.w.Header()
	x.setCommonHeaders(header, requestID)

	contentLength[0] = strconv.Itoa(len(x.out))
	header["Content-Length"] = contentLength
	if x.isDownload() { // reveals a truncation by a proxy that rewrites Content-Length
		header["X-Content-Length"] = contentLength
	}
	if x.status == http.StatusNoContent {
		delete(header, "Content-Length")
		delete(header, "Content-Type")
	}

	if x.call.Receipt.Sequence != 0 {
		receipt[0] = x.call.Receipt.String()
		header[receiptHeader] = receipt
	}
	if x.call.FenceWait > 0 && x.status < http.StatusBadRequest {
		microseconds := max(x.call.FenceWait.Microseconds(), 1)
		header[wire.FenceHeader] = []string{strconv.FormatInt(microseconds, 10)}
	}
	if x.r.ProtoMajor == 1 && x.uploadUnfinished() {
		// Close the connection instead of draining an upload of unbounded size.
		header["Connection"] = connectionClose
	}

	x.w.WriteHeader(x.status)
	if err := x.writeBody(); err != nil {
		// The HTTP/2 server may still be reading the buffer after it reports that the stream is closed, so do not
		// zeroize or reuse it.
		x.out = nil
	}
}

// uploadUnfinished reports whether the request is a stream whose body has not been read to its end.
func (x *exchange) uploadUnfinished() bool {
	if !x.route.streams || x.r.ContentLength == 0 {
		return false
	}
	return x.transfer == nil || !x.transfer.body.EOF()
}

// isDownload reports whether clients pass the response on undecoded, so that a proxy must not re-encode it.
func (x *exchange) isDownload() bool {
	if len(x.contentType) == 0 {
		return false
	}

	media := x.contentType[0]
	return media == octetStream || media == ndjson[0] || media == textPlain[0]
}

// setCommonHeaders sets the headers that every response has. id is a caller-allocated one-element slice that becomes
// the value of the X-Request-Id header.
func (x *exchange) setCommonHeaders(header http.Header, id []string) {
	header["Content-Type"] = x.contentType
	header["Cache-Control"] = conn.NoStore
	header["X-Content-Type-Options"] = conn.NoSniff
	if x.isDownload() {
		header["Cache-Control"] = conn.NoTransform
	}

	id[0] = x.call.RequestID
	header["X-Request-Id"] = id

	if x.server.releasesAllClients() || x.server.hasPreviousTLS(x.r) {
		header["Connection"] = connectionClose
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
