package encryption_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/stream"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
)

func TestStreams(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for _, n := range []int{0, 1, 65_536 - 56, 65_536 - 55, 200_000, 1 << 20} {
		plaintext := testbed.Pattern(n)
		frame := w.EncryptStream("user-pii", plaintext, "aad")
		if r := w.Audit.Last.Load(); r.In != n || r.Out != len(frame) || r.Result != audit.Success || r.Action != "crypto.encrypt-stream" {
			t.Fatalf("got audit record %+v, want a successful crypto.encrypt-stream, %d bytes in, %d out",
				r, n, len(frame))
		}
		in := &encryption.StreamRequest{Context: "user-pii", AssociatedData: []byte("aad")}
		got, info, err := w.DecryptStream(in, frame)
		if err != nil || !bytes.Equal(got, plaintext) || info.Rewrap || info.Total != int64(n) {
			t.Fatalf("DecryptStream of %d bytes: got %+v, %v, want the plaintext, its length and no rewrap", n, info, err)
		}
		if r := w.Audit.Last.Load(); r.In != len(frame) || r.Out != n || r.Result != audit.Success {
			t.Fatalf("got audit record %+v, want success, %d bytes in, %d out", r, len(frame), n)
		}
		for _, cut := range []int{0, 1, 300, len(frame) / 2, len(frame) - 1} {
			if got, _, err := w.DecryptStream(in, frame[:cut]); err == nil || n > 0 && bytes.Equal(got, plaintext) {
				t.Fatalf("%d bytes, cut after %d: whole, %v", n, cut, err)
			}
			if r := w.Audit.Last.Load(); r.Result != audit.Denied || r.Code != "decrypt-failed" {
				t.Fatalf("a cut stream is recorded as %+v", r)
			}
		}
	}
}

// A rejection before the first output byte is an ordinary error.
func TestStreamRefusals(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "chacha", Algorithm: algs.ChaCha20Poly1305})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "only-128", Algorithm: algs.AES128GCM, Allowed: []algs.Name{algs.AES128GCM}})
	w.App = w.NewApplication(w.Tenant, "all", "only-128", "chacha", "legacy", "user-pii", "payment-data")
	var out bytes.Buffer
	var info encryption.StreamInfo
	for context, want := range map[string]fault.Kind{
		"chacha": fault.AlgorithmDisallowed, "legacy": fault.AlgorithmDisallowed, "closed": fault.Forbidden,
		"no such": fault.Malformed, "only-128": fault.AlgorithmDisallowed,
	} {
		in := &encryption.StreamRequest{Context: context, Length: -1}
		if err := w.Engine.Encryption.EncryptStream(t.Context(), w.Call(), in, bytes.NewReader(nil), testbed.BeginInto(&out, &info)); !errors.Is(err, want) {
			t.Errorf("EncryptStream in %s: got %v, want %v", context, err, want)
		}
	}
	frame := w.EncryptStream("user-pii", testbed.Pattern(1000), "aad")
	for name, c := range map[string]struct {
		in    encryption.StreamRequest
		frame []byte
		want  fault.Kind
	}{
		"another context":   {encryption.StreamRequest{Context: "payment-data", AssociatedData: []byte("aad")}, frame, fault.ContextMismatch},
		"header rewritten":  {encryption.StreamRequest{Context: "payment-data", AssociatedData: []byte("aad")}, testbed.Reheader(t, frame, "user-pii", "payment-data"), fault.DecryptFailed},
		"unknown key":       {encryption.StreamRequest{Context: "user-pii", AssociatedData: []byte("aad")}, testbed.Reheader(t, frame, `"kid":"key_`, `"kid":"kex_`), fault.DecryptFailed},
		"other data":        {encryption.StreamRequest{Context: "user-pii"}, frame, fault.DecryptFailed},
		"not granted":       {encryption.StreamRequest{Context: "closed"}, frame, fault.Forbidden},
		"no frame":          {encryption.StreamRequest{Context: "user-pii"}, testbed.Pattern(500), fault.DecryptFailed},
		"range behind it":   {encryption.StreamRequest{Context: "user-pii", AssociatedData: []byte("aad"), Range: &encryption.ByteRange{From: 1001, To: 1002}}, frame, fault.Malformed},
		"a segment flipped": {encryption.StreamRequest{Context: "user-pii", AssociatedData: []byte("aad")}, append(bytes.Clone(frame[:len(frame)-1]), frame[len(frame)-1]^1), fault.DecryptFailed},
	} {
		out.Reset()
		c.in.Length = int64(len(c.frame))
		err := w.Engine.Encryption.DecryptStream(t.Context(), w.Call(), &c.in, bytes.NewReader(c.frame), testbed.BeginInto(&out, &info))
		if !errors.Is(err, c.want) || out.Len() != 0 {
			t.Errorf("%s: %v, %d bytes came", name, err, out.Len())
		}
	}
	if _, err := w.Decrypt("user-pii", frame, "aad"); !errors.Is(err, fault.DecryptFailed) {
		t.Errorf("a stream where a frame is wanted: %v", err)
	}
}

func TestStreamRanges(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	plaintext := testbed.Pattern(300_000)
	frame := w.EncryptStream("user-pii", plaintext, "")
	whole := w.MustEncrypt("user-pii", string(plaintext), "").Ciphertext
	for _, source := range [][]byte{frame, whole} {
		for _, r := range []encryption.ByteRange{{From: 0, To: 1}, {From: 65_500, To: 65_600}, {From: 299_999, To: 1 << 40}, {From: 100, To: 300_000}} {
			got, info, err := w.DecryptStream(&encryption.StreamRequest{Context: "user-pii", Range: &r}, source)
			want := plaintext[r.From:min(r.To, 300_000)]
			if err != nil || !bytes.Equal(got, want) || info.Length != int64(len(want)) || info.Total != 300_000 {
				t.Errorf("range %+v: got %d bytes, %+v, %v, want the matching %d of 300000 bytes",
					r, len(got), info, err, len(want))
			}
		}
	}
}

// Stream decryption also accepts non-streamed frames.
func TestWholeFramesThroughTheStream(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	for _, context := range []string{"user-pii", "legacy"} {
		frame := w.MustEncrypt(context, "plaintext", "aad").Ciphertext
		got, info, err := w.DecryptStream(&encryption.StreamRequest{Context: context, AssociatedData: []byte("aad")}, frame)
		if err != nil || string(got) != "plaintext" || info.Total != 9 {
			t.Errorf("DecryptStream in %s: got %+v, %v, want the 9-byte plaintext", context, info, err)
		}
	}
}

// A frame that must be buffered in memory has a size limit.
func TestWholeFramesAreBounded(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	frame := w.MustEncrypt("user-pii", "plaintext", "").Ciphertext
	source := io.MultiReader(bytes.NewReader(frame), &testbed.ChunkedReader{Data: make([]byte, 18<<20), Part: 1 << 20})
	var out bytes.Buffer
	var info encryption.StreamInfo
	in := &encryption.StreamRequest{Context: "user-pii", Length: -1}
	if err := w.Engine.Encryption.DecryptStream(t.Context(), w.Call(), in, source, testbed.BeginInto(&out, &info)); !errors.Is(err, fault.TooLarge) {
		t.Fatalf("DecryptStream: got %v, want %v", err, fault.TooLarge)
	}
}

// Losing permission mid-stream aborts the stream, so the output is never complete.
func TestInvariant04StreamEndsWithItsRight(t *testing.T) {
	t.Parallel()
	w, l := testbed.NewEditedFixture(t)
	plaintext := testbed.Pattern(1 << 20)
	frame := w.EncryptStream("user-pii", plaintext, "")
	for name, c := range map[string]struct {
		edits testbed.Edits
		want  fault.Kind
	}{
		"application disabled": {testbed.Edits{Application: func(a *entity.Application) { a.Status = entity.Disabled }}, fault.Unauthenticated},
		"grant taken":          {testbed.Edits{Application: func(a *entity.Application) { a.Grants = nil }}, fault.Forbidden},
		"context disabled":     {testbed.Edits{Context: func(c *entity.Context) { c.Status = entity.Disabled }}, fault.Forbidden},
		"version compromised":  {testbed.Edits{Version: func(v *keys.Version) { v.State = keys.Compromised }}, fault.KeyState},
	} {
		t.Run(name, func(t *testing.T) {
			hook := func() { l.ApplyEdits(&c.edits, testbed.Early) }
			var out bytes.Buffer
			var info encryption.StreamInfo
			in := &encryption.StreamRequest{Context: "user-pii", Length: -1}
			err := w.Engine.Encryption.EncryptStream(t.Context(), w.Call(), in, &testbed.ChunkedReader{Data: plaintext, Part: 64 << 10, Hook: hook, At: 8}, testbed.BeginInto(&out, &info))
			l.Restore()
			if !errors.Is(err, c.want) || out.Len() == 0 || out.Len() > len(plaintext) {
				t.Fatalf("encrypt: %d bytes, %v", out.Len(), err)
			}
			if got, _, err := w.DecryptStream(&encryption.StreamRequest{Context: "user-pii"}, out.Bytes()); err == nil {
				t.Fatalf("what was cut off is whole: %d bytes", len(got))
			}
			out.Reset()
			err = w.Engine.Encryption.DecryptStream(t.Context(), w.Call(), &encryption.StreamRequest{Context: "user-pii", Length: -1},
				&testbed.ChunkedReader{Data: frame, Part: 64 << 10, Hook: hook, At: 8}, testbed.BeginInto(&out, &info))
			l.Restore()
			if !errors.Is(err, c.want) || out.Len() == 0 || out.Len() >= len(plaintext) {
				t.Fatalf("decrypt: %d bytes, %v", out.Len(), err)
			}
		})
	}
}

// A key rotation does not interrupt a stream.
func TestStreamOutlivesARotation(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	var out bytes.Buffer
	var info encryption.StreamInfo
	plaintext := testbed.Pattern(1 << 20)
	in := &encryption.StreamRequest{Context: "user-pii", Length: -1}
	source := &testbed.ChunkedReader{Data: plaintext, Part: 64 << 10, Hook: func() { w.Rotate("user-pii") }, At: 8}
	if err := w.Engine.Encryption.EncryptStream(t.Context(), w.Call(), in, source, testbed.BeginInto(&out, &info)); err != nil {
		t.Fatal(err)
	}
	got, after, err := w.DecryptStream(&encryption.StreamRequest{Context: "user-pii"}, out.Bytes())
	if err != nil || !bytes.Equal(got, plaintext) || !after.Rewrap {
		t.Fatalf("DecryptStream: got %+v, %v, want the plaintext with Rewrap set", after, err)
	}
}

// A stream is not finalized if its closing audit record cannot be written.
func TestInvariant03StreamEndsOnlyWithItsRecord(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	plaintext := testbed.Pattern(300_000)
	frame := w.EncryptStream("user-pii", plaintext, "")
	fail := func() { w.Audit.Fail.Store(true) }
	var out bytes.Buffer
	var info encryption.StreamInfo
	err := w.Engine.Encryption.EncryptStream(t.Context(), w.Call(), &encryption.StreamRequest{Context: "user-pii", Length: -1},
		&testbed.ChunkedReader{Data: plaintext, Part: 64 << 10, Hook: fail, At: 2}, testbed.BeginInto(&out, &info))
	w.Audit.Fail.Store(false)
	if !errors.Is(err, fault.AuditUnavailable) {
		t.Fatalf("with a failing audit log: got %v, want %v", err, fault.AuditUnavailable)
	}
	if _, _, err := w.DecryptStream(&encryption.StreamRequest{Context: "user-pii"}, out.Bytes()); err == nil {
		t.Fatal("it is whole all the same")
	}
	out.Reset()
	err = w.Engine.Encryption.DecryptStream(t.Context(), w.Call(), &encryption.StreamRequest{Context: "user-pii", Length: -1},
		&testbed.ChunkedReader{Data: frame, Part: 64 << 10, Hook: fail, At: 2}, testbed.BeginInto(&out, &info))
	w.Audit.Fail.Store(false)
	if !errors.Is(err, fault.AuditUnavailable) || out.Len() >= len(plaintext) {
		t.Fatalf("got %d bytes, %v, want fewer than %d and audit-unavailable", out.Len(), err, len(plaintext))
	}
	w.Audit.Fail.Store(true)
	out.Reset()
	err = w.Engine.Encryption.EncryptStream(t.Context(), w.Call(), &encryption.StreamRequest{Context: "user-pii", Length: -1}, bytes.NewReader(plaintext), testbed.BeginInto(&out, &info))
	w.Audit.Fail.Store(false)
	if !errors.Is(err, fault.AuditUnavailable) || out.Len() != 0 {
		t.Fatalf("without the record of its beginning: %d bytes, %v", out.Len(), err)
	}
}

// A failing source leaves the stream incomplete, and the error is not attributed to the node.
func TestStreamSourceError(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	var out bytes.Buffer
	var info encryption.StreamInfo
	broken := io.MultiReader(bytes.NewReader(testbed.Pattern(100_000)), errReader{})
	err := w.Engine.Encryption.EncryptStream(t.Context(), w.Call(), &encryption.StreamRequest{Context: "user-pii", Length: -1}, broken, testbed.BeginInto(&out, &info))
	if !errors.Is(err, fault.Malformed) {
		t.Fatalf("EncryptStream from a broken reader: got %v, want %v", err, fault.Malformed)
	}
	if _, _, err := w.DecryptStream(&encryption.StreamRequest{Context: "user-pii"}, out.Bytes()); err == nil {
		t.Fatal("it is whole all the same")
	}
	if stream.SegmentBytes != 65536 {
		t.Fatal("the segment is another")
	}
}

type errReader struct{}

func (errReader) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }
