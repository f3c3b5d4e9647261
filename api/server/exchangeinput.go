package server

import (
	"io"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/fault"
)

// acceptsInput reports whether the server validates and reads the request's query and body. It is false for unaudited
// routes, such as health probes, and for requests that match no route.
func (x *exchange) acceptsInput() bool { return x.route.known() && x.route.audited() }

// checkQueryAllowed rejects query parameters that the route would ignore.
func (x *exchange) checkQueryAllowed() error {
	unexpected := x.r.URL.RawQuery != "" && !x.route.query
	if unexpected && x.acceptsInput() {
		return fault.New(fault.Malformed, "api.query", "this route does not accept query parameters")
	}
	return nil
}

// readBody reads the body, if the route takes one, into x.body.
func (x *exchange) readBody() error {
	limit := x.route.bodyBytes
	length := x.r.ContentLength
	switch {
	case !x.acceptsInput(), length == 0:
		return nil
	case limit == 0:
		return codec.Malformed("this route does not accept a request body")
	case length > limit:
		return codec.BodyTooLarge(limit)
	}

	// Vault clients label their JSON with various media types.
	if !x.route.vault || len(x.r.Header["Content-Encoding"]) > 0 {
		if err := codec.CheckMediaType(x.r.Header); err != nil {
			return err
		}
	}

	var err error
	smallBody := length > 0 && length <= baseBodyBytes
	if smallBody && x.call.Subject != nil {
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

	x.body = codec.Recycle(x.body)
	x.result = codec.Recycle(x.result)
}
