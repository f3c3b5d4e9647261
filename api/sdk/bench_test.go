package sdk

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"

	"cryptoserve/api/client"
)

// BenchmarkEncrypt measures the SDK's overhead as the difference between "sdk" and "raw", which sends the same bytes
// and reads the response. Neither uses the network.
func BenchmarkEncrypt(b *testing.B) {
	const resp = `{"ciphertext":"AAECAwQFBgcICQ==","algorithm":"AES-256-GCM","key_id":"key_user-pii_0123456789abcdef","format":4,"warnings":[]}`
	node := roundTrip(func(r *http.Request) (*http.Response, error) {
		_, err := io.Copy(io.Discard, r.Body)
		return &http.Response{
			StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(strings.NewReader(resp)), Request: r,
		}, err
	})
	message := make([]byte, 32)
	b.Run("sdk", func(b *testing.B) {
		app, err := Open(b.Context(), Config{Client: client.Config{Server: "https://node.example", Token: client.StaticToken("a"), Transport: node}})
		if err != nil {
			b.Fatal(err)
		}
		for b.Loop() {
			if _, err := app.Encrypt(b.Context(), "user-pii", message); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("raw", func(b *testing.B) {
		c := &http.Client{Transport: node}
		body := []byte(`{"plaintext":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=","context":"user-pii"}`)
		for b.Loop() {
			r, err := http.NewRequestWithContext(b.Context(), http.MethodPost, "https://node.example/api/v1/crypto/encrypt", bytes.NewReader(body))
			if err != nil {
				b.Fatal(err)
			}
			resp, err := c.Do(r)
			if err != nil {
				b.Fatal(err)
			}
			if _, err := io.ReadAll(resp.Body); err != nil {
				b.Fatal(err)
			}
			if err := resp.Body.Close(); err != nil {
				b.Fatal(err)
			}
		}
	})
}
