package testbed

import (
	"bytes"
	"io"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/usecase"
)

// UseCase is an operation that an application can perform, with or without a key.
type UseCase struct {
	Name              string
	Protects, Process bool // required grants; if neither is set, either one suffices
	Free              bool // needs no grant at all
	// Run returns the operation's output, which must be nil on failure.
	Run func() (any, error)
}

// UseCases returns repeatable versions of all operations except encrypt and decrypt, which have their own tests.
func (w *Fixture) UseCases(t testing.TB, s *rbac.Subject) []UseCase {
	t.Helper()
	ctx := t.Context()
	call := func() *usecase.Call { return CallOf(s) }
	ed, mac := w.NewKey(algs.Ed25519, keys.Host), w.NewKey(algs.HMACSHA256, keys.Host)
	pair, dh := w.NewKey(algs.MLKEM768, keys.Host), w.NewKey(algs.X25519, keys.Host)
	hpke, token := w.NewKey(algs.HPKEP256AES256GCM, keys.Host), w.NewKey(algs.ECDSAP256, keys.HSM)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	sign := keyops.SignRequest{Key: ed, Message: []byte("m")}
	signed, err := w.Engine.KeyOps.Sign(ctx, call(), &sign)
	must(err)
	code := keyops.MACRequest{Key: mac, Message: []byte("m")}
	coded, err := w.Engine.KeyOps.MAC(ctx, call(), &code)
	must(err)
	sent, err := w.Engine.KeyOps.Encapsulate(ctx, call(), pair)
	must(err)
	peer, _, err := kem.Generate(algs.X25519)
	must(err)
	sealed, err := w.Engine.KeyOps.KeyEncrypt(ctx, call(), &keyops.KeyEncryptRequest{Key: hpke, Plaintext: []byte("p")})
	must(err)
	frame := w.MustEncrypt("user-pii", "secret", "").Ciphertext
	streamed := w.EncryptStream("user-pii", Pattern(10), "")
	batch := func(data ...string) *encryption.BatchRequest {
		return &encryption.BatchRequest{Context: "user-pii", Items: Items(data...)}
	}
	sink := func(out *bytes.Buffer) encryption.Begin {
		return func(encryption.StreamInfo) (io.Writer, error) { return out, nil }
	}
	// nothing turns an empty result into nil.
	nothing := func(empty bool, out any, err error) (any, error) {
		if empty {
			return nil, err
		}
		return out, err
	}
	return []UseCase{
		{Name: "encrypt a batch", Protects: true, Run: func() (any, error) {
			out, err := w.Engine.Encryption.EncryptBatch(ctx, call(), batch("a", "b"))
			return nothing(out.Items == nil, out, err)
		}},
		{Name: "decrypt a batch", Process: true, Run: func() (any, error) {
			out, err := w.Engine.Encryption.DecryptBatch(ctx, call(), batch(string(frame)))
			if err == nil && out.Items[0].Err != nil {
				return nil, out.Items[0].Err
			}
			return nothing(out.Items == nil, out, err)
		}},
		{Name: "rewrap", Protects: true, Process: true, Run: func() (any, error) {
			out, err := w.Engine.Encryption.Rewrap(ctx, call(), &encryption.RewrapRequest{Context: "user-pii", Ciphertext: frame})
			return nothing(out.Ciphertext == nil, out, err)
		}},
		{Name: "rewrap a batch", Protects: true, Process: true, Run: func() (any, error) {
			out, err := w.Engine.Encryption.RewrapBatch(ctx, call(), batch(string(frame)))
			return nothing(out.Items == nil, out, err)
		}},
		{Name: "data key", Protects: true, Run: func() (any, error) {
			out, err := w.Engine.Encryption.DataKey(ctx, call(), &encryption.DataKeyRequest{Context: "user-pii"}, true)
			return nothing(out.Plaintext == nil && out.Wrapped.Ciphertext == nil, out, err)
		}},
		{Name: "wrapped data key", Protects: true, Run: func() (any, error) {
			out, err := w.Engine.Encryption.DataKey(ctx, call(), &encryption.DataKeyRequest{Context: "user-pii"}, false)
			return nothing(out.Wrapped.Ciphertext == nil, out, err)
		}},
		{Name: "message key", Protects: true, Run: func() (any, error) {
			out, err := w.Engine.Encryption.MessageKey(ctx, call(), &encryption.MessageKeyRequest{Context: "user-pii"})
			return nothing(out.Key == nil, out, err)
		}},
		{Name: "key of a message", Protects: true, Process: true, Run: func() (any, error) {
			out, err := w.Engine.Encryption.OpenMessageKey(ctx, call(), &encryption.MessageKeyRequest{Context: "user-pii", Head: HeadOf(frame)})
			return nothing(out.Key == nil, out, err)
		}},
		{Name: "encrypt a stream", Protects: true, Run: func() (any, error) {
			var out bytes.Buffer
			in := &encryption.StreamRequest{Context: "user-pii", Length: -1}
			err := w.Engine.Encryption.EncryptStream(ctx, call(), in, bytes.NewReader([]byte("p")), sink(&out))
			return nothing(out.Len() == 0, out.Bytes(), err)
		}},
		{Name: "decrypt a stream", Process: true, Run: func() (any, error) {
			var out bytes.Buffer
			in := &encryption.StreamRequest{Context: "user-pii", Length: -1}
			err := w.Engine.Encryption.DecryptStream(ctx, call(), in, bytes.NewReader(streamed), sink(&out))
			return nothing(out.Len() == 0, out.Bytes(), err)
		}},
		{Name: "sign", Protects: true, Run: func() (any, error) {
			out, err := w.Engine.KeyOps.Sign(ctx, call(), &sign)
			return nothing(out.Signature == nil, out, err)
		}},
		{Name: "sign in the HSM", Protects: true, Run: func() (any, error) {
			out, err := w.Engine.KeyOps.Sign(ctx, call(), &keyops.SignRequest{Key: token, Message: []byte("m")})
			return nothing(out.Signature == nil, out, err)
		}},
		{Name: "verify", Run: func() (any, error) {
			out, err := w.Engine.KeyOps.Verify(ctx, call(), &keyops.VerifyRequest{SignRequest: sign, Signature: signed.Signature})
			return nothing(!out.Valid, out, err)
		}},
		{Name: "mac", Protects: true, Run: func() (any, error) {
			out, err := w.Engine.KeyOps.MAC(ctx, call(), &code)
			return nothing(out.MAC == nil, out, err)
		}},
		{Name: "mac by version", Protects: true, Run: func() (any, error) {
			out, err := w.Engine.KeyOps.MAC(ctx, call(), &keyops.MACRequest{Key: mac, Version: 1, Message: code.Message})
			return nothing(out.MAC == nil, out, err)
		}},
		{Name: "mac a batch", Protects: true, Run: func() (any, error) {
			out, err := w.Engine.KeyOps.MACBatch(ctx, call(), &keyops.MACBatchRequest{Key: mac, Items: Items("a", "b")})
			return nothing(out.Items == nil, out, err)
		}},
		{Name: "verify a mac", Run: func() (any, error) {
			out, err := w.Engine.KeyOps.VerifyMAC(ctx, call(), &keyops.MACVerifyRequest{MACRequest: code, MAC: coded.MAC})
			return nothing(!out.Valid, out, err)
		}},
		{Name: "encapsulate", Run: func() (any, error) {
			out, err := w.Engine.KeyOps.Encapsulate(ctx, call(), pair)
			return nothing(out.SharedSecret == nil, out, err)
		}},
		{Name: "decapsulate", Process: true, Run: func() (any, error) {
			out, err := w.Engine.KeyOps.Decapsulate(ctx, call(), keyuse.VersionRef{Key: pair}, sent.Ciphertext)
			return nothing(out.Secret == nil, out, err)
		}},
		{Name: "agree", Process: true, Run: func() (any, error) {
			out, err := w.Engine.KeyOps.Agree(ctx, call(), &keyops.AgreeRequest{VersionRef: keyuse.VersionRef{Key: dh}, Peer: peer})
			return nothing(out.Secret == nil, out, err)
		}},
		{Name: "encrypt to a key", Protects: true, Run: func() (any, error) {
			out, err := w.Engine.KeyOps.KeyEncrypt(ctx, call(), &keyops.KeyEncryptRequest{Key: hpke, Plaintext: []byte("p")})
			return nothing(out.Ciphertext == nil, out, err)
		}},
		{Name: "decrypt with a key", Process: true, Run: func() (any, error) {
			out, err := w.Engine.KeyOps.KeyDecrypt(ctx, call(), &keyops.KeyDecryptRequest{Key: hpke, Ciphertext: sealed.Ciphertext})
			return nothing(out.Secret == nil, out, err)
		}},
		{Name: "read a key", Run: func() (any, error) {
			out, err := w.Engine.NamedKeys.Key(ctx, call(), ed)
			return nothing(out.Record == nil, out, err)
		}},
		{Name: "list keys", Free: true, Run: func() (any, error) {
			out, err := ListAll(w.Engine.NamedKeys.Keys)(ctx, call())
			return nothing(out == nil, out, err)
		}},
		{Name: "hash", Free: true, Run: func() (any, error) {
			out, err := w.Engine.KeyOps.Hash(ctx, call(), "", []byte("d"), 0)
			return nothing(out.Value == nil, out, err)
		}},
		{Name: "derive", Free: true, Run: func() (any, error) {
			out, err := w.Engine.KeyOps.DeriveKey(ctx, call(), "HKDF-SHA256", &kdf.Params{Secret: make([]byte, 32), OutputBytes: 32})
			return nothing(out.Value == nil, out, err)
		}},
		{Name: "random", Free: true, Run: func() (any, error) {
			out, err := w.Engine.Encryption.Random(ctx, call(), 16)
			return nothing(out == nil, out, err)
		}},
		{Name: "hash a password", Free: true, Run: func() (any, error) {
			// Use the fastest algorithm that FIPS mode also allows.
			out, err := w.Engine.KeyOps.HashPassword(ctx, call(), "PBKDF2-SHA512", []byte("correct horse"))
			return nothing(out.Hash == "", out, err)
		}},
		{Name: "algorithms", Free: true, Run: func() (any, error) {
			out, err := w.Engine.Compliance.Algorithms(ctx, call())
			return nothing(out == nil, out, err)
		}},
		{Name: "FIPS status", Free: true, Run: func() (any, error) {
			out, err := w.Engine.Compliance.FIPS(ctx, call())
			return nothing(out.Total == 0, out, err)
		}},
	}
}

func Second[T any](_ T, err error) error { return err }
