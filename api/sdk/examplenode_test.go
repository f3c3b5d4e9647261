package sdk_test

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/sdk"
	"cryptoserve/api/wire"
)

// The examples run against an in-process fake. Importing a real node here would make 'go mod tidy' download the
// server's dependencies for every user of the SDK.

// exampleClient replaces the server and the credential that an application finds in its environment.
func exampleClient() client.Config {
	return client.Config{Server: "https://127.0.0.1", Token: client.StaticToken("example"), Transport: exampleNode{}}
}

func openApp() *sdk.App {
	return must(sdk.Open(context.Background(), sdk.Config{Name: "shop", Client: exampleClient()}))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

const exampleHeader = "\x00\x07" + `{"v":4}`

var exampleKey = must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(make([]byte, 32)))))

// exampleMessage has the fields of all requests, responses and batch items that the examples use.
type exampleMessage struct {
	Context        string           `json:"context"`
	Plaintext      []byte           `json:"plaintext"`
	Ciphertext     []byte           `json:"ciphertext"`
	AssociatedData []byte           `json:"associated_data"`
	Items          []exampleMessage `json:"items"`
	Results        []exampleMessage `json:"results"`
	Warnings       []string         `json:"warnings"`
	Error          *wire.ItemError  `json:"error"`
}

func (m exampleMessage) apply(operation string) (out exampleMessage) {
	if each, ok := strings.CutPrefix(operation, "batch/"); ok {
		for _, item := range m.Items {
			out.Results = append(out.Results, item.apply(each))
		}
		return out
	}
	if m.Context == "legacy" {
		out.Warnings = []string{"policy retire-legacy: use the context user-pii"}
	}
	if operation != "encrypt" {
		var err error
		body := strings.TrimPrefix(string(m.Ciphertext), exampleHeader)
		if m.Plaintext, err = exampleKey.Open(nil, nil, []byte(body), m.AssociatedData); err != nil {
			return exampleMessage{Error: &wire.ItemError{Code: "decrypt-failed", Detail: "decryption failed"}}
		}
	}
	if operation == "decrypt" {
		out.Plaintext = m.Plaintext
	} else {
		out.Ciphertext = exampleKey.Seal([]byte(exampleHeader), nil, m.Plaintext, m.AssociatedData)
	}
	return out
}

type exampleNode struct{}

func (exampleNode) RoundTrip(r *http.Request) (*http.Response, error) {
	w, media, body := httptest.NewRecorder(), r.Header.Get("Content-Type"), must(io.ReadAll(r.Body))
	var in exampleMessage
	if media != "application/json" {
		in.Plaintext, in.Ciphertext = body, body
	} else if err := json.Unmarshal(body, &in); err != nil {
		return nil, err
	}
	w.Header().Set("Content-Type", media)
	switch out := in.apply(strings.TrimPrefix(r.URL.Path, "/api/v1/crypto/")); {
	case out.Error != nil:
		w.Header().Set("Content-Type", client.ProblemType)
		w.WriteHeader(http.StatusBadRequest)
		w.Body.Write(must(json.Marshal(out.Error)))
	case media == "application/json":
		w.Body.Write(must(json.Marshal(out)))
	default:
		w.Header().Set(http.TrailerPrefix+"X-Stream-Status", "complete")
		w.Body.Write(append(out.Plaintext, out.Ciphertext...))
	}
	return w.Result(), nil
}
