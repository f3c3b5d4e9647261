package server_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/sdk"
	"cryptoserve/engine/record/entity"
)

// openSDK returns the Go SDK, authenticated as the fixture's application.
func (f *fixture) openSDK() *sdk.App {
	f.tb.Helper()
	transport := f.transport(f.tb, false)
	transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return f.connect(ctx, network, f.address) // the SDK learns the addresses of members that do not exist
	}
	app, err := sdk.Open(f.tb.Context(), sdk.Config{Client: client.Config{
		Server: f.url, Token: client.StaticToken(f.token), Transport: transport,
	}})
	f.Check(err)
	return app
}

// TestSDKBatchErrorsMatchSingleCalls checks that a batch item, and therefore a coalesced call, fails with the same code
// and status as a single call.
func TestSDKBatchErrorsMatchSingleCalls(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx := f.openSDK(), t.Context()
	encrypt := func(context, plaintext string) []byte {
		ciphertext, err := app.Encrypt(ctx, context, []byte(plaintext))
		f.Check(err)
		return ciphertext
	}
	good, large := encrypt("user-pii", ""), encrypt("user-pii", strings.Repeat("a", 1000))
	items := []sdk.Item{
		{Data: good}, {}, {Data: []byte("junk")}, {Data: good[:len(good)-1]}, {Data: good, AssociatedData: []byte("a")},
		{Data: encrypt("strict", "a")}, {Data: large},
	}
	f.mustRun(`POST /api/v1/policies {"name":"small","expression":"data.size < 1000","message":"too large",` +
		`"enforcement":"enforce"}`)
	results, err := app.DecryptBatch(ctx, "user-pii", items)
	f.Check(err)
	for i, item := range items {
		_, err := app.Decrypt(ctx, "user-pii", item.Data, sdk.Bind(item.AssociatedData))
		single, _ := errors.AsType[*sdk.Error](err)
		batched, _ := errors.AsType[*sdk.Error](results[i].Err)
		if i == 0 {
			f.Check(errors.Join(err, results[i].Err))
		} else if single == nil || batched == nil || single.Code != batched.Code || single.Status != batched.Status {
			t.Errorf("item %d: %v alone, %v in a batch", i, err, results[i].Err)
		}
	}
}

func TestSDKRewrapAndDataKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx, bind := f.openSDK(), t.Context(), sdk.Bind([]byte("file 1"))
	key, err := app.GenerateDataKey(ctx, "user-pii", 16, bind)
	f.Check(err)
	logged := fmt.Sprintf("%v %+v %#v", key, key, key) + toJSON(t, key)
	inJSON, err := json.Marshal(key.Plaintext)
	f.Check(err)
	if len(key.Plaintext) != 16 || strings.Contains(logged, fmt.Sprintf("%d", key.Plaintext)) ||
		strings.Contains(logged, string(inJSON)) {
		t.Errorf("the key has %d bytes, or it appears in formatted output", len(key.Plaintext))
	}
	if _, err := app.UnwrapDataKey(ctx, "user-pii", key.Ciphertext); !errors.Is(err, sdk.ErrDecryptFailed) {
		t.Errorf("unwrap without the associated data: %v", err)
	}

	f.mustRun(rotatePII)
	single, err := app.Rewrap(ctx, "user-pii", key.Ciphertext, bind)
	f.Check(err)
	batched, err := app.RewrapBatch(ctx, "user-pii", []sdk.Item{{Data: key.Ciphertext}}, bind)
	f.Check(err)
	items := []sdk.Item{{Data: key.Ciphertext}, {Data: single}, {Data: batched[0].Data}}
	results, err := app.DecryptBatch(ctx, "user-pii", items, bind)
	f.Check(err)
	for i, item := range items {
		alone, err := app.DecryptResult(ctx, "user-pii", item.Data, bind)
		f.Check(err)
		old := i == 0
		for _, r := range []sdk.Result{alone, results[i]} {
			if !bytes.Equal(r.Data, key.Plaintext) || r.ShouldRewrap != old || (r.KeyID == key.KeyID) != old {
				t.Errorf("ciphertext %d: key version %s, ShouldRewrap %v, %v", i, r.KeyID, r.ShouldRewrap, r.Err)
			}
		}
	}
}

// A batch that exceeds the whole decryption budget still decrypts as many items as the budget allows.
func TestSDKBatchWithinDecryptionBudget(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app := f.openSDK()
	ciphertext, err := app.Encrypt(t.Context(), "user-pii", []byte("a"))
	f.Check(err)
	f.changeSettings(func(s *entity.Settings) { s.Budget = &entity.Budget{Records: 3, Seconds: 3600} })
	items := []sdk.Item{{Data: ciphertext}, {Data: ciphertext}, {Data: ciphertext}, {Data: ciphertext}}
	results, err := app.DecryptBatch(t.Context(), "user-pii", items)
	if !errors.Is(err, sdk.ErrRateLimited) || string(results[2].Data) != "a" ||
		!errors.Is(results[3].Err, sdk.ErrRateLimited) {
		t.Errorf("got %+v, %v, want item 2 decrypted, and ErrRateLimited for item 3 and the batch", results, err)
	}
}
