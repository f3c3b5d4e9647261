package client

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"sync"
)

var errCallEnded = errors.New("client: the call has ended, so its request body is no longer available")

// requestBody is the JSON of a request. A large message is encoded while it is sent, because allocating a buffer for
// its base64 text costs as much as the encoding.
type requestBody struct {
	text []byte

	message   *borrowedMessage // nil if text is the whole body
	messageAt int              // the offset in text at which the message's base64 belongs
}

// attach sets the body of a request.
func (b requestBody) attach(req *http.Request) {
	req.ContentLength = int64(len(b.text))
	if b.message != nil {
		req.ContentLength += int64(base64.StdEncoding.EncodedLen(len(b.message.data)))
	}

	req.Body = b.open()
	req.GetBody = func() (io.ReadCloser, error) { return b.open(), nil }
}

func (b requestBody) open() io.ReadCloser {
	if b.message == nil {
		return io.NopCloser(bytes.NewReader(b.text))
	}

	before, after := b.text[:b.messageAt], b.text[b.messageAt:]
	encoded := bufio.NewReader(&base64Reader{message: b.message})
	return io.NopCloser(io.MultiReader(bytes.NewReader(before), encoded, bytes.NewReader(after)))
}

// release ends all access to the caller's message. A transport may try to read it after the call has returned, when the
// caller is free to overwrite it.
func (b requestBody) release() {
	if b.message == nil {
		return
	}

	b.message.mu.Lock()
	defer b.message.mu.Unlock()
	b.message.released = true
}

// borrowedMessage is a message in the caller's memory.
type borrowedMessage struct {
	mu       sync.Mutex // held while data is read
	data     []byte
	released bool
}

// base64Reader returns the base64 of a message. It needs buffers of at least four bytes.
type base64Reader struct {
	message *borrowedMessage
	offset  int
}

func (r *base64Reader) Read(p []byte) (int, error) {
	r.message.mu.Lock()
	defer r.message.mu.Unlock()

	rest := r.message.data[r.offset:]
	switch {
	case len(rest) == 0:
		return 0, io.EOF
	case r.message.released:
		return 0, errCallEnded
	}

	part := rest[:min(len(rest), base64.StdEncoding.DecodedLen(len(p)))]
	r.offset += len(part)
	base64.StdEncoding.Encode(p, part)
	return base64.StdEncoding.EncodedLen(len(part)), nil
}
