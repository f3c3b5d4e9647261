package encryption

import (
	"crypto/cipher"

	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/format/transitcipher"
	"cryptoserve/engine/internal/policyeval"
	"cryptoserve/engine/record/keys"
)

// sharedWork holds the derived keys and policy results that the items of a batch share. It replaces no check: each item
// looks up its key version, and counts against its limits, before it gets a key from here.
//
// A value serves one request, because an observer can tell which ciphertexts share a message key, and so that MaxBatch
// bounds the random nonces under that key. It is nil for a single message. The owner must call release.
type sharedWork struct {
	policies policyeval.Memo
	sealers  map[sealerID]*envelope.Messages
	openers  map[derivation]cipher.AEAD
	transit  map[derivation]*transitcipher.Cipher
}

// derivation identifies a derived key.
type derivation struct {
	keyID string
	input string // a ciphertext's head, or a transit derivation context
}

// sealerID identifies the message key of new ciphertexts.
type sealerID struct {
	keyID, algorithm string
}

func newSharedWork() *sharedWork {
	return &sharedWork{
		sealers: map[sealerID]*envelope.Messages{},
		openers: map[derivation]cipher.AEAD{},
		transit: map[derivation]*transitcipher.Cipher{},
	}
}

// release zeroizes the transit keys. Message keys were zeroized when their ciphers were set up.
func (w *sharedWork) release() {
	for _, c := range w.transit {
		c.Destroy()
	}
}

// memo returns the policy results, or nil for a single message.
func (w *sharedWork) memo() *policyeval.Memo {
	if w == nil {
		return nil
	}
	return &w.policies
}

// sealer returns the message key for new format 4 ciphertexts.
func (w *sharedWork) sealer(params envelope.Params, dek []byte) (*envelope.Messages, error) {
	id := sealerID{params.KeyID, string(params.Algorithm)}
	if sealer := w.sealers[id]; sealer != nil {
		return sealer, nil
	}

	sealer, err := envelope.NewMessages(params, dek)
	if err != nil {
		return nil, err
	}
	w.sealers[id] = sealer
	return sealer, nil
}

// opener returns the cipher of an earlier item that has the same message key as f, or nil.
func (w *sharedWork) opener(v *keys.Version, f *envelope.Frame) cipher.AEAD {
	if w == nil {
		return nil
	}
	return w.openers[derivation{v.ID, string(f.Head())}]
}

// openFrame decrypts a ciphertext, and shares its message key with later items. Only a successful decryption shares
// it. Otherwise the time that a batch of forgeries takes would reveal whether their key version is usable.
func (w *sharedWork) openFrame(v *keys.Version, f *envelope.Frame, dek []byte, in *DecryptRequest) ([]byte, error) {
	if w == nil || !f.MayShareKey() {
		return f.Open(in.Dst[:0], dek, in.AssociatedData)
	}

	opener, err := f.MessageCipher(dek)
	if err != nil {
		return nil, err
	}

	plaintext, err := f.OpenWith(in.Dst[:0], opener, in.AssociatedData)
	if err != nil {
		return nil, err
	}
	w.openers[derivation{v.ID, string(f.Head())}] = opener
	return plaintext, nil
}

// TransitKey is the key of a message in the transit format.
type TransitKey struct {
	Version *keys.Version
	Params  transitcipher.Params
	DEK     []byte
	Context []byte // derivation context
}

// transitCipher returns the cipher for a key version and derivation context.
func (w *sharedWork) transitCipher(key TransitKey) (*transitcipher.Cipher, error) {
	if !key.Params.UsesContext() {
		key.Context = nil
	}
	if c := w.transit[derivation{key.Version.ID, string(key.Context)}]; c != nil {
		return c, nil
	}

	c, err := key.Params.NewCipher(key.DEK, key.Context)
	if err != nil {
		return nil, err
	}
	w.transit[derivation{key.Version.ID, string(key.Context)}] = &c
	return &c, nil
}

// SealTransit appends a body in the transit format to dst. The caller must have counted the message; see SpendMessage.
func (e *Encrypter) SealTransit(dst []byte, key TransitKey, plaintext, associated []byte) ([]byte, error) {
	if e.shared == nil {
		return key.Params.Seal(dst, key.DEK, key.Context, plaintext, associated)
	}

	if err := key.Params.CheckAssociatedData(associated); err != nil {
		return nil, err
	}

	c, err := e.shared.transitCipher(key)
	if err != nil {
		return nil, err
	}
	return c.Seal(dst, plaintext, associated)
}

// OpenTransit decrypts a body in the transit format.
func (in *DecryptRequest) OpenTransit(key TransitKey) ([]byte, error) {
	if in.shared == nil {
		return key.Params.Open(in.Dst[:0], key.DEK, key.Context, in.Ciphertext, in.AssociatedData)
	}

	c, err := in.shared.transitCipher(key)
	if err != nil {
		return nil, err
	}
	return c.Open(in.Dst[:0], in.Ciphertext, in.AssociatedData)
}

// PolicyMemo returns the policy results of the request's batch, or nil for a single message.
func (in *DecryptRequest) PolicyMemo() *policyeval.Memo { return in.shared.memo() }
