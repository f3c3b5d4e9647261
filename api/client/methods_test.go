package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

// routeTest is the test case for one client method.
type routeTest struct {
	name       string
	call       func(context.Context, *Client) (any, error)
	request    string // method, path and body
	answer     string
	repeatable bool
}

// TestRoutes checks the route and body of each method, and whether it is retried when the node is unavailable.
// Non-idempotent operations must not be retried.
func TestRoutes(t *testing.T) {
	tests := []routeTest{
		{"rewrap", func(ctx context.Context, c *Client) (any, error) {
			return c.Rewrap(ctx, wire.RewrapRequest{Context: "x"})
		},
			`POST /api/v1/crypto/rewrap {"ciphertext":"","context":"x"}`, `{}`, true},
		{"batch encrypt", func(ctx context.Context, c *Client) (any, error) {
			return c.EncryptBatch(ctx, wire.BatchEncryptRequest{Context: "x", Items: []wire.BatchEncryptItem{{Reference: "r"}}})
		}, `POST /api/v1/crypto/batch/encrypt {"context":"x","items":[{"reference":"r","plaintext":""}]}`, `{"results":[{}]}`, true},
		{"batch decrypt", func(ctx context.Context, c *Client) (any, error) {
			return c.DecryptBatch(ctx, wire.BatchDecryptRequest{Context: "x", Items: []wire.BatchDecryptItem{{}}})
		}, `POST /api/v1/crypto/batch/decrypt {"context":"x","items":[{"ciphertext":""}]}`, `{"results":[{}]}`, true},
		{"batch rewrap", func(ctx context.Context, c *Client) (any, error) {
			return c.RewrapBatch(ctx, wire.BatchDecryptRequest{Context: "x", Items: []wire.BatchDecryptItem{{}}})
		}, `POST /api/v1/crypto/batch/rewrap {"context":"x","items":[{"ciphertext":""}]}`, `{"results":[{}]}`, true},
		{"data key", func(ctx context.Context, c *Client) (any, error) {
			return c.DataKey(ctx, wire.DataKeyRequest{Context: "x"})
		},
			`POST /api/v1/crypto/datakey {"context":"x"}`, `{}`, true},
		{"wrapped data key", func(ctx context.Context, c *Client) (any, error) {
			return c.WrappedDataKey(ctx, wire.DataKeyRequest{Context: "x", Bytes: 16})
		}, `POST /api/v1/crypto/datakey/wrapped {"context":"x","bytes":16}`, `{}`, true},
		{"message key", func(ctx context.Context, c *Client) (any, error) {
			return c.MessageKey(ctx, wire.MessageKeyRequest{Context: "x", Messages: 7})
		}, `POST /api/v1/crypto/message-key {"context":"x","messages":7}`, `{}`, true},
		{"key of a message", func(ctx context.Context, c *Client) (any, error) {
			return c.OpenMessageKey(ctx, wire.OpenMessageKeyRequest{Context: "x"})
		}, `POST /api/v1/crypto/message-key/open {"context":"x","head":""}`, `{}`, true},
		{"sign", func(ctx context.Context, c *Client) (any, error) { return c.Sign(ctx, wire.SignRequest{Key: "k"}) },
			`POST /api/v1/crypto/sign {"key":"k","message":""}`, `{}`, true},
		{"verify", func(ctx context.Context, c *Client) (any, error) {
			return c.Verify(ctx, wire.VerifyRequest{SignRequest: wire.SignRequest{Key: "k"}, JWS: "a..b"})
		}, `POST /api/v1/crypto/verify {"key":"k","message":"","jws":"a..b"}`, `{}`, true},
		{"mac", func(ctx context.Context, c *Client) (any, error) { return c.MAC(ctx, wire.MACRequest{Key: "k"}) },
			`POST /api/v1/crypto/mac {"key":"k","message":""}`, `{}`, true},
		{"mac verify", func(ctx context.Context, c *Client) (any, error) {
			return c.VerifyMAC(ctx, wire.MACVerifyRequest{MACRequest: wire.MACRequest{Key: "k"}})
		}, `POST /api/v1/crypto/mac/verify {"key":"k","message":"","mac":""}`, `{}`, true},
		{"hash", func(ctx context.Context, c *Client) (any, error) { return c.Hash(ctx, wire.HashRequest{}) },
			`POST /api/v1/crypto/hash {"data":""}`, `{}`, true},
		{"kdf", func(ctx context.Context, c *Client) (any, error) {
			return c.DeriveKey(ctx, wire.KDFRequest{Algorithm: "HKDF-SHA256", OutputBytes: 32})
		}, `POST /api/v1/crypto/kdf {"algorithm":"HKDF-SHA256","secret":"","output_bytes":32}`, `{}`, true},
		{"random", func(ctx context.Context, c *Client) (any, error) { return c.Random(ctx, 3) },
			`POST /api/v1/crypto/random {"bytes":3}`, `{"random":"AAEC"}`, true},
		{"password hash", func(ctx context.Context, c *Client) (any, error) {
			return c.HashPassword(ctx, wire.PasswordHashRequest{Password: "p"})
		}, `POST /api/v1/crypto/password/hash {"password":"p"}`, `{}`, true},
		{"password verify", func(ctx context.Context, c *Client) (any, error) {
			return c.VerifyPassword(ctx, wire.PasswordVerifyRequest{Password: "p", Hash: "h"})
		}, `POST /api/v1/crypto/password/verify {"password":"p","hash":"h"}`, `{}`, true},
		{"encapsulate", func(ctx context.Context, c *Client) (any, error) { return c.Encapsulate(ctx, "k") },
			`POST /api/v1/crypto/kem/encapsulate {"key":"k"}`, `{}`, true},
		{"decapsulate", func(ctx context.Context, c *Client) (any, error) {
			return c.Decapsulate(ctx, wire.DecapsulateRequest{Key: "k"})
		}, `POST /api/v1/crypto/kem/decapsulate {"key":"k","ciphertext":""}`, `{}`, true},
		{"agree", func(ctx context.Context, c *Client) (any, error) { return c.Agree(ctx, wire.AgreeRequest{Key: "k"}) },
			`POST /api/v1/crypto/agree {"key":"k"}`, `{}`, true},
		{"key encrypt", func(ctx context.Context, c *Client) (any, error) {
			return c.EncryptWithKey(ctx, wire.KeyEncryptRequest{Key: "k"})
		}, `POST /api/v1/crypto/key/encrypt {"key":"k","plaintext":""}`, `{}`, true},
		{"key decrypt", func(ctx context.Context, c *Client) (any, error) {
			return c.DecryptWithKey(ctx, wire.KeyDecryptRequest{Key: "k"})
		}, `POST /api/v1/crypto/key/decrypt {"key":"k","ciphertext":""}`, `{}`, true},
		{"algorithms", func(ctx context.Context, c *Client) (any, error) { return c.Algorithms(ctx) },
			`GET /api/v1/algorithms `, `{"algorithms":[{}]}`, true},
		{"fips", func(ctx context.Context, c *Client) (any, error) { return c.FIPS(ctx) }, `GET /api/v1/system/fips `, `{}`, true},
		{"search audit", func(ctx context.Context, c *Client) (any, error) {
			return c.SearchAudit(ctx, wire.AuditQuery{Context: "a b", Result: "denied", Limit: 5})
		}, `GET /api/v1/audit?context=a+b&limit=5&result=denied `, `{"records":[{}]}`, true},
		{"audit usage", func(ctx context.Context, c *Client) (any, error) {
			return c.AuditUsage(ctx, wire.AuditUsageQuery{Month: "2026-12", Tenants: true, Limit: 5})
		}, `GET /api/v1/audit/usage?limit=5&month=2026-12&tenants=true `, `{"usage":[{}]}`, true},
		{"audit logs", func(ctx context.Context, c *Client) (any, error) {
			return c.AuditLogs(ctx, time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC), time.Time{})
		}, `GET /api/v1/audit/logs?from=2026-12-24T00%3A00%3A00Z `, `{"logs":[{}]}`, true},
		{"audit attestation", func(ctx context.Context, c *Client) (any, error) {
			return c.AuditAttestation(ctx, time.Time{}, time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC))
		}, `GET /api/v1/audit/attestation?to=2026-12-24T00%3A00%3A00Z `, `{"statement":"{}"}`, true},
		{"set audit hold", func(ctx context.Context, c *Client) (any, error) {
			return c.SetAuditHold(ctx, wire.SetAuditHoldRequest{Name: "case-17", Reason: "r", From: "t"})
		}, `POST /api/v1/audit/holds {"name":"case-17","reason":"r","from":"t"}`, `{}`, false},
		{"release audit hold", func(ctx context.Context, c *Client) (any, error) { return nil, c.ReleaseAuditHold(ctx, "a/b") },
			`DELETE /api/v1/audit/holds/a%2Fb `, `{}`, false},
		{"cluster requests", func(ctx context.Context, c *Client) (any, error) { return c.ClusterRequests(ctx) }, `GET /api/v1/cluster/requests `, `{}`, true},
		{"reject a cluster request", func(ctx context.Context, c *Client) (any, error) {
			return nil, c.RejectClusterRequest(ctx, wire.ClusterRequestRejection{Request: "r"})
		}, `POST /api/v1/cluster/requests/reject {"request":"r"}`, `{}`, false},
		{"overview", func(ctx context.Context, c *Client) (any, error) { return c.Overview(ctx) }, `GET /api/v1/overview `, `{}`, true},
		{"keys", func(ctx context.Context, c *Client) (any, error) { return c.Keys(ctx) }, `GET /api/v1/keys `, `{"keys":[{}]}`, true},
		{"key", func(ctx context.Context, c *Client) (any, error) { return c.Key(ctx, "a/b") }, `GET /api/v1/keys/a%2Fb `, `{}`, true},
		{"public key", func(ctx context.Context, c *Client) (any, error) { return c.PublicKey(ctx, "k", 0) },
			`GET /api/v1/keys/k/public `, `{}`, true},
		{"public key of a version", func(ctx context.Context, c *Client) (any, error) { return c.PublicKey(ctx, "k", 2) },
			`GET /api/v1/keys/k/public?version=2 `, `{}`, true},
		{"create context", func(ctx context.Context, c *Client) (any, error) {
			return c.CreateContext(ctx, wire.CreateContextRequest{Name: "x"})
		}, `POST /api/v1/contexts {"name":"x"}`, `{}`, false},
		{"create key", func(ctx context.Context, c *Client) (any, error) {
			return c.CreateKey(ctx, wire.CreateKeyRequest{Name: "k", Context: "x", Algorithm: "Ed25519"})
		}, `POST /api/v1/keys {"name":"k","context":"x","algorithm":"Ed25519"}`, `{}`, false},
		{"rotate key", func(ctx context.Context, c *Client) (any, error) { return c.RotateKey(ctx, "k") },
			`POST /api/v1/keys/k/rotate {}`, `{}`, false},
		{"disable key", func(ctx context.Context, c *Client) (any, error) { return c.DisableKey(ctx, "k") },
			`POST /api/v1/keys/k/disable `, `{}`, false},
		{"enable key", func(ctx context.Context, c *Client) (any, error) { return c.EnableKey(ctx, "k") },
			`POST /api/v1/keys/k/enable `, `{}`, false},
		{"create import", func(ctx context.Context, c *Client) (any, error) {
			return c.CreateImport(ctx, wire.CreateImportRequest{Protection: "hsm"})
		}, `POST /api/v1/key-imports {"protection":"hsm"}`, `{}`, false},
		{"import key", func(ctx context.Context, c *Client) (any, error) {
			return c.ImportKey(ctx, "i/1", wire.ImportKeyRequest{WrappedKey: []byte{0}})
		}, `POST /api/v1/key-imports/i%2F1 {"name":"","context":"","algorithm":"","wrapped_key":"AA=="}`, `{}`, false},
		{"import legacy", func(ctx context.Context, c *Client) (any, error) {
			return c.ImportLegacy(ctx, wire.LegacyImportRequest{Master: 1})
		}, `POST /api/v1/legacy-imports {"master":1}`, `{}`, false},
		{"legacy imports", func(ctx context.Context, c *Client) (any, error) { return c.LegacyImports(ctx) },
			`GET /api/v1/legacy-imports `, `{"imports":[]}`, true},
		{"destroy legacy", func(ctx context.Context, c *Client) (any, error) {
			out, err := c.DestroyLegacyImport(ctx, 3, "r")
			return out.Result, err
		}, `POST /api/v1/legacy-imports/3/destroy {"reason":"r"}`, `{}`, false},
	}
	for _, tt := range slices.Concat(tests, lifecycleRoutes, clusterRoutes, backupRoutes) {
		t.Run(tt.name, func(t *testing.T) {
			var away atomic.Bool
			var attempts atomic.Int32
			c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
				attempts.Add(1)
				body, err := io.ReadAll(r.Body)
				if err != nil {
					t.Error(err)
				}
				path := r.URL.EscapedPath()
				if r.URL.RawQuery != "" {
					path += "?" + r.URL.RawQuery
				}
				if got := r.Method + " " + path + " " + string(body); got != tt.request {
					t.Errorf("got  %s\nwant %s", got, tt.request)
				}
				if r.Header.Get("Authorization") != "Bearer "+testToken {
					t.Error("without the token")
				}
				if away.Load() {
					writeProblem(t, w, 503, "hsm-unavailable", true)
					return
				}
				w.Header().Set("Content-Type", "application/json")
				if !tt.repeatable {
					w.WriteHeader(http.StatusCreated)
				}
				_, _ = io.WriteString(w, tt.answer)
			})
			if got, err := tt.call(t.Context(), c); err != nil {
				t.Errorf("got %v, %v", got, err)
			}
			away.Store(true)
			attempts.Store(0)
			_, err := tt.call(t.Context(), c)
			var problem *Error
			if !errors.As(err, &problem) || problem.Code != "hsm-unavailable" {
				t.Errorf("got %v, want code hsm-unavailable", err)
			}
			want := int32(1)
			if tt.repeatable {
				want = 4
			}
			if attempts.Load() != want {
				t.Errorf("%d tries, want %d", attempts.Load(), want)
			}
		})
	}
}

func TestBatchResults(t *testing.T) {
	const answers = `{"results":[{"reference":"a","ciphertext":"AAEC","plaintext":"AAEC"},{"error":{"code":"decrypt-failed","detail":"d"}}],` +
		`"succeeded":1,"failed":1}`
	c, _ := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, answers)
	})
	items := []wire.BatchDecryptItem{{Reference: "a", Ciphertext: []byte("1")}, {Ciphertext: []byte("2")}}
	got, err := c.DecryptBatch(t.Context(), wire.BatchDecryptRequest{Context: "x", Items: items})
	if err != nil || got.Failed != 1 || string(got.Results[0].Plaintext) != "\x00\x01\x02" || got.Results[1].Error.Code != "decrypt-failed" {
		t.Errorf("got %+v, %v, want one plaintext, then one decrypt-failed", got, err)
	}
	// A response without exactly one result per item is rejected, because results could be matched to the wrong items.
	_, err = c.DecryptBatch(t.Context(), wire.BatchDecryptRequest{Context: "x", Items: items[:1]})
	if !errors.Is(err, ErrAnswer) {
		t.Errorf("decrypt: got %v", err)
	}
	_, err = c.RewrapBatch(t.Context(), wire.BatchDecryptRequest{Context: "x", Items: items[:1]})
	if !errors.Is(err, ErrAnswer) {
		t.Errorf("rewrap: got %v", err)
	}
	_, err = c.EncryptBatch(t.Context(), wire.BatchEncryptRequest{Context: "x", Items: make([]wire.BatchEncryptItem, 3)})
	if !errors.Is(err, ErrAnswer) {
		t.Errorf("encrypt: got %v", err)
	}
}

// TestNamesAreNeeded checks that empty names and invalid arguments fail before a request is sent.
func TestNamesAreNeeded(t *testing.T) {
	c, _ := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	ctx := t.Context()
	calls := map[string]func() error{
		"key":        func() error { _, err := c.Key(ctx, ""); return err },
		"rotate":     func() error { _, err := c.RotateKey(ctx, ""); return err },
		"public":     func() error { _, err := c.PublicKey(ctx, "", 0); return err },
		"import":     func() error { _, err := c.ImportKey(ctx, "", wire.ImportKeyRequest{}); return err },
		"stream":     func() error { _, err := c.EncryptStream(ctx, "", nil, strings.NewReader("x")); return err },
		"no source":  func() error { _, err := c.EncryptStream(ctx, "x", nil, nil); return err },
		"bad range":  func() error { _, err := c.DecryptRange(ctx, "x", nil, strings.NewReader("x"), 2, 1); return err },
		"range -2":   func() error { _, err := c.DecryptRange(ctx, "x", nil, strings.NewReader("x"), 2, -2); return err },
		"range pipe": func() error { _, err := c.DecryptRange(ctx, "x", nil, io.MultiReader(), 0, 1); return err },
	}
	for name, call := range calls {
		if call() == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
