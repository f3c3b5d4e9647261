package client

import (
	"context"
	"net/http"

	"cryptoserve/api/wire"
)

// itemStatus maps the error codes that can affect a single batch item to the HTTP status of a single request that fails
// in the same way.
var itemStatus = map[string]int{
	ErrMalformed.code:            http.StatusBadRequest,
	ErrDecryptFailed.code:        http.StatusBadRequest,
	ErrContextMismatch.code:      http.StatusBadRequest,
	ErrForbidden.code:            http.StatusForbidden,
	ErrAlgorithmDisallowed.code:  http.StatusForbidden,
	ErrAlgorithmNotApproved.code: http.StatusForbidden,
	ErrKeyState.code:             http.StatusConflict,
	ErrTooLarge.code:             http.StatusRequestEntityTooLarge,
}

// ItemError converts the error of a batch item to an *Error with the code and HTTP status that a single request would
// have returned. The Error has no request ID. ItemError returns nil if the item succeeded.
func ItemError(failure *wire.ItemError) error {
	if failure == nil {
		return nil
	}
	return &Error{
		Status:   orDefault(itemStatus[failure.Code], http.StatusBadRequest),
		Code:     sanitize(failure.Code),
		Detail:   sanitize(failure.Detail),
		NextStep: sanitize(failure.NextStep),
	}
}

type backoffKey struct{}

// OnBackoff returns a context under which a call runs f each time before it waits to retry. An immediate retry on
// another node does not run f. The function runs on the calling goroutine and may cancel the context.
func OnBackoff(ctx context.Context, f func()) context.Context {
	return context.WithValue(ctx, backoffKey{}, f)
}

// notifyBackoff runs the function that was passed to OnBackoff, if any.
func notifyBackoff(ctx context.Context) {
	if f, ok := ctx.Value(backoffKey{}).(func()); ok {
		f()
	}
}
