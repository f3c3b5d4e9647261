package server_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"cryptoserve/api/sdk"
	"cryptoserve/tools/dev/testenv"
)

// TestSDKBatchWithStreams checks that streams keep their positions in a batch, and that a damaged one fails alone.
func TestSDKBatchWithStreams(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	app, ctx := f.openSDK(), t.Context()
	long := strings.Repeat("s", 70_000) // two segments
	var stream bytes.Buffer
	// Applications share options between messages and streams, so an Algorithm must not fail the call.
	f.Check(app.EncryptStream(ctx, "user-pii", &stream, strings.NewReader(long), sdk.Algorithm("ChaCha20-Poly1305")))
	message, err := app.Encrypt(ctx, "user-pii", []byte("m"))
	f.Check(err)
	items := []sdk.Item{{Data: stream.Bytes()[:stream.Len()-1]}, {Data: message}, {Data: stream.Bytes()}, {Data: []byte("junk")}}
	rewrapped, err := app.RewrapBatch(ctx, "user-pii", items)
	f.Check(err)
	items[1].Data, items[2].Data = rewrapped[1].Data, rewrapped[2].Data
	results, err := app.DecryptBatch(ctx, "user-pii", items)
	f.Check(err)
	for i, want := range []string{"", "m", long, ""} {
		if r := results[i]; string(r.Data) != want || (r.Err != nil) != (want == "") || (rewrapped[i].Err != nil) != (want == "") {
			t.Errorf("item %d: %d bytes, errors %v and %v", i, len(r.Data), rewrapped[i].Err, r.Err)
		}
	}
	if _, err := app.DecryptBatch(ctx, "unknown", items); !errors.Is(err, sdk.ErrForbidden) {
		t.Errorf("every item is denied, but the error is %v", err)
	}
}

// TestSDKSealBeyondTheMessageLimit checks that Seal never writes a message that is too large for a node to decrypt.
func TestSDKSealBeyondTheMessageLimit(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	t.Parallel()
	f := newFixture(t)
	app, want := f.openSDK(), make([]byte, 17<<20)
	ciphertext, err := app.Seal(t.Context(), "user-pii", want)
	f.Check(err)
	if got, err := app.Open(t.Context(), "user-pii", ciphertext); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes: %v", len(got), err)
	}
}
