package cipherform

import (
	"bytes"
	"encoding/base64"
	"io"
	"sync"
)

// maxBufferedText is the size up to which text is decoded in memory. It exceeds the JSON of any encrypt response.
const maxBufferedText = 17 << 20

// NewReader is Decode for input of any size, in bounded memory. If src can seek, so can the result, unless src holds
// more than 17 MiB of text. A request can therefore still be retried on another node.
func NewReader(src io.Reader) (io.Reader, error) {
	switch s := src.(type) {
	case nil:
		return nil, nil // package client rejects a nil source
	case *bytes.Buffer:
		if IsBinary(s.Bytes()) {
			return s, nil // keeps the length known
		}
	case io.Seeker:
		start, err := s.Seek(0, io.SeekCurrent)
		if err != nil { // a pipe
			break
		}
		decoded, binary, err := open(src)
		if binary {
			_, err = s.Seek(start, io.SeekStart)
			return src, err
		}
		return decoded, err
	}
	// Reading may block, so it waits for the request, which can be canceled.
	return lazyReader(sync.OnceValues(func() (io.Reader, error) {
		decoded, _, err := open(src)
		return decoded, err
	})), nil
}

// open reads enough of src to recognize its form, and returns a reader for the whole binary ciphertext.
func open(src io.Reader) (decoded io.Reader, binary bool, err error) {
	head, err := io.ReadAll(io.LimitReader(src, headBytes))
	if err != nil {
		return nil, false, err
	}
	src = io.MultiReader(bytes.NewReader(head), src)
	if IsBinary(head) {
		return src, true, nil
	}
	head, err = io.ReadAll(io.LimitReader(src, maxBufferedText))
	switch {
	case err != nil:
		return nil, false, err
	case len(head) < maxBufferedText:
		ciphertext, _ := Decode(head)
		return bytes.NewReader(ciphertext), false, nil
	case IsText(head):
		head, _ = CutPrefix(head)
		text := packedReader{io.MultiReader(bytes.NewReader(head), src)}
		return base64.NewDecoder(base64.RawStdEncoding, text), false, nil
	default:
		return io.MultiReader(bytes.NewReader(head), src), false, nil
	}
}

// lazyReader reads from the reader that the function returns.
type lazyReader func() (io.Reader, error)

func (l lazyReader) Read(p []byte) (int, error) {
	r, err := l()
	if err != nil {
		return 0, err
	}
	return r.Read(p)
}

// packedReader applies pack to its input.
type packedReader struct{ text io.Reader }

func (r packedReader) Read(p []byte) (int, error) {
	for {
		n, err := r.text.Read(p)
		if n = len(pack(p[:0], p[:n])); n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
	}
}
