package witness

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// HandleAddCheckpoint processes the body of an add-checkpoint request and returns the HTTP status and response body. It
// supports transports other than HTTP, such as peer RPC. A non-nil error is an internal failure, whose details are not
// included in the response.
func (w *Witness) HandleAddCheckpoint(ctx context.Context, body []byte) (status int, response []byte, err error) {
	line, err := w.Add(ctx, body)
	if err == nil {
		return http.StatusOK, line, nil
	}
	rejection, ok := errors.AsType[*RejectionError](err)
	switch {
	case !ok:
		return http.StatusInternalServerError, []byte("the witness cannot cosign because of an internal error; " +
			"contact its operator\n"), err
	case rejection.Status == http.StatusConflict:
		return rejection.Status, fmt.Appendf(nil, "%d\n", rejection.Size), nil
	}
	return rejection.Status, []byte(rejection.Reason + "\n"), nil
}

// Handler serves POST /add-checkpoint and, for monitors, GET /ORIGIN-HASH/checkpoint. Internal errors are passed to the
// given callback.
func (w *Witness) Handler(failed func(error)) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+AddPath, func(rw http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(rw, r.Body, MaxRequestBytes))
		if _, large := errors.AsType[*http.MaxBytesError](err); large {
			http.Error(rw, fmt.Sprintf("the request exceeds the limit of %d bytes", MaxRequestBytes), http.StatusRequestEntityTooLarge)
			return
		}
		if err != nil {
			return // the client disconnected
		}
		status, response, err := w.HandleAddCheckpoint(r.Context(), body)
		if err != nil && r.Context().Err() == nil {
			failed(err)
		}
		kind := "text/plain; charset=utf-8"
		if status == http.StatusConflict {
			kind = "text/x.tlog.size"
		}
		rw.Header().Set("Content-Type", kind)
		rw.WriteHeader(status)
		_, _ = rw.Write(response) // a disconnected client retries
	})
	mux.HandleFunc("GET /{origin}/checkpoint", func(rw http.ResponseWriter, r *http.Request) {
		name := r.PathValue("origin")
		if sum, err := hex.DecodeString(name); err != nil || len(sum) != sha256.Size || hex.EncodeToString(sum) != name {
			http.Error(rw, "the path must contain the SHA-256 of the log's origin in lowercase hex", http.StatusNotFound)
			return
		}
		_, signed, err := w.read(name)
		switch {
		case err != nil:
			failed(err)
			http.Error(rw, "the witness cannot read its stored checkpoint; contact its operator", http.StatusInternalServerError)
		case signed == nil:
			http.Error(rw, "the witness has not cosigned any checkpoint for this log", http.StatusNotFound)
		default:
			rw.Header().Set("Content-Type", "text/plain; charset=utf-8")
			_, _ = rw.Write(signed) // #nosec G705 -- served as plain text
		}
	})
	return mux
}
