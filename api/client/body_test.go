package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/iotest"

	"cryptoserve/api/wire"
)

// checkRequestBody compares the body of a request, and its copy for a retry, with the output of encoding/json.
func checkRequestBody(t *testing.T, value any) {
	t.Helper()
	want, _ := json.Marshal(value)
	body, err := encodeRequest(value)
	if err != nil {
		t.Fatal(err)
	}

	var req http.Request
	body.attach(&req)
	if got, err := io.ReadAll(req.Body); err != nil || !bytes.Equal(got, want) || req.ContentLength != int64(len(want)) {
		t.Errorf("got %.80s of length %d, %v; want %.80s of length %d", got, req.ContentLength, err, want, len(want))
	}

	again, _ := req.GetBody()
	if got, err := io.ReadAll(iotest.OneByteReader(again)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %.80s, %v for a retry; want %.80s", got, err, want)
	}
}

func TestMessageIsNotReadAfterItsCall(t *testing.T) {
	transport := &keepingTransport{}
	c, err := New(Config{Server: "https://node.example", Token: StaticToken("a"), Transport: transport})
	if err != nil {
		t.Fatal(err)
	}

	_, _ = c.Encrypt(t.Context(), wire.EncryptRequest{Plaintext: make([]byte, largeMessageBytes)})
	if _, err := io.ReadAll(transport.body); !errors.Is(err, errCallEnded) {
		t.Errorf("got %v, want %v", err, errCallEnded)
	}
}

// keepingTransport rejects a request without reading its body.
type keepingTransport struct{ body io.Reader }

func (k *keepingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	k.body = req.Body
	return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody, Request: req}, nil
}
