package transit

import (
	"context"
	"slices"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/transitcipher"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
)

// The operations in this file convert ciphertexts from and to the text form vault:vN:BASE64.

// Request describes a plaintext or ciphertext for a transit key.
type Request struct {
	Key            string
	Data           []byte // a plaintext, or a ciphertext in text form
	Context        []byte // derivation context; ignored unless the key is derived
	AssociatedData []byte
	Version        uint32 // key version to encrypt with; 0 selects the active one
	Dst            []byte // the result is appended to Dst[:0]; may be nil
	// Input, if not nil, owns Data, Context and AssociatedData. Encrypt and Decrypt wipe it before they
	// write the audit record, unless Encrypt returns ErrNoKey.
	Input encryption.Wiper
}

// Result holds a plaintext, or a ciphertext, signature or HMAC in text form.
type Result struct {
	Data     []byte
	Version  uint32 // number of the key version
	Warnings []string
	Public   []byte // the public key for a signature by a derived key
}

// result converts the outcome of an encryption.
func (in *Request) result(out encryption.EncryptResult, err error) (Result, error) {
	if err != nil {
		return Result{}, err
	}
	return Result{
		Data: transitcipher.Standard.Append(in.Dst[:0], out.Version, out.Ciphertext), Version: out.Version, Warnings: out.Warnings,
	}, nil
}

// Encrypt is like Encrypt for a transit key.
func (s *Service) Encrypt(ctx context.Context, c *usecase.Call, in *Request) (Result, error) {
	t := s.newMessage(in)
	return in.result(s.encryption.EncryptWith(ctx, c, t, &encryption.EncryptRequest{
		Context: in.Key, Plaintext: in.Data, AssociatedData: in.AssociatedData, Input: in.Input,
	}))
}

// Decrypt is like Decrypt for a transit key. Every failure that depends on the ciphertext or its key version is
// fault.DecryptFailed, unless a policy or the FIPS mode rejects the algorithm.
func (s *Service) Decrypt(ctx context.Context, c *usecase.Call, in *Request) (Result, error) {
	t := s.newMessage(in)
	body := t.parse(in.Data)
	out, err := s.encryption.DecryptWith(ctx, c, t, &encryption.DecryptRequest{
		Context: in.Key, Ciphertext: body, AssociatedData: in.AssociatedData, Dst: in.Dst, Input: in.Input,
	})
	if err != nil {
		return Result{}, err
	}
	return Result{Data: out.Plaintext, Version: t.source, Warnings: out.Warnings}, nil
}

// Rewrap is like Rewrap for a transit key.
func (s *Service) Rewrap(ctx context.Context, c *usecase.Call, in *Request) (Result, error) {
	t := s.newMessage(in)
	body := t.parse(in.Data)
	return in.result(s.encryption.RewrapWith(ctx, c, t, &encryption.RewrapRequest{Context: in.Key, Ciphertext: body, AssociatedData: in.AssociatedData}))
}

// DataKey is like DataKey for a transit key. The data key has 128, 256 or 512 bits; 0 selects 256. It ignores
// in.Data.
func (s *Service) DataKey(
	ctx context.Context, c *usecase.Call, in *Request, bits int, plaintext bool,
) (key []byte, wrapped Result, err error) {
	request := encryption.DataKeyRequest{Context: in.Key, AssociatedData: in.AssociatedData, Bytes: bits / 8}
	var invalid error
	if !slices.Contains([]int{0, 128, 256, 512}, bits) {
		invalid = fault.BadField("bits", "must be 128, 256 or 512")
	}
	out, err := s.encryption.DataKeyWith(ctx, c, s.newMessage(in), &request, plaintext, invalid)
	wrapped, err = in.result(out.Wrapped, err)
	return out.Plaintext, wrapped, err
}

// Item is one item of a batch. Its fields have the same meaning as in Request.
type Item struct {
	Data           []byte
	Context        []byte
	AssociatedData []byte
	Version        uint32
}

// BatchRequest applies one operation to at most MaxBatch items.
type BatchRequest struct {
	Key   string
	Items []Item
	Dst   []byte // the results are appended to Dst[:0]; may be nil
}

// batchOf returns a batch's items and their schemes. If ciphertexts is set, the items are ciphertexts in text form.
func (s *Service) batchOf(in *BatchRequest, ciphertexts bool) (*encryption.BatchRequest, encryption.Schemes) {
	out := &encryption.BatchRequest{Context: in.Key, Items: make([]encryption.BatchItem, len(in.Items))}
	messages := make([]message, len(in.Items))
	for i, item := range in.Items {
		messages[i] = message{service: s, context: item.Context, requestedVersion: requestedVersion(item.Version)}
		if ciphertexts {
			item.Data = messages[i].parse(item.Data)
		}
		out.Items[i] = encryption.BatchItem{Data: item.Data, AssociatedData: item.AssociatedData}
	}
	return out, func(i int) encryption.Scheme { return &messages[i] }
}

// toText replaces the data of each successful item by its text form, which it appends to dst[:0].
func toText(b *encryption.BatchResult, dst []byte) {
	size := 0
	for i := range b.Items {
		size += transitcipher.Standard.MaxLength(len(b.Items[i].Data))
	}
	b.Dst = slices.Grow(dst[:0], size)
	for i := range b.Items {
		if o, start := &b.Items[i], len(b.Dst); o.Err == nil {
			b.Dst = transitcipher.Standard.Append(b.Dst, o.Version, o.Data)
			o.Data = slices.Clip(b.Dst[start:])
		}
	}
}

// EncryptBatch is like EncryptBatch for a transit key.
func (s *Service) EncryptBatch(ctx context.Context, c *usecase.Call, in *BatchRequest) (encryption.BatchResult, error) {
	request, schemes := s.batchOf(in, false)
	size := 0
	for i := range in.Items {
		size += len(in.Items[i].Data) + transitcipher.Overhead
	}
	request.Dst = make([]byte, 0, size)
	out, err := s.encryption.EncryptBatchWith(ctx, c, schemes, request)
	toText(&out, in.Dst)
	return out, err
}

// DecryptBatch is like DecryptBatch for a transit key.
func (s *Service) DecryptBatch(ctx context.Context, c *usecase.Call, in *BatchRequest) (encryption.BatchResult, error) {
	request, schemes := s.batchOf(in, true)
	request.Dst = in.Dst
	return s.encryption.DecryptBatchWith(ctx, c, schemes, request)
}

// RewrapBatch is like RewrapBatch for a transit key.
func (s *Service) RewrapBatch(ctx context.Context, c *usecase.Call, in *BatchRequest) (encryption.BatchResult, error) {
	request, schemes := s.batchOf(in, true)
	out, err := s.encryption.RewrapBatchWith(ctx, c, schemes, request)
	toText(&out, in.Dst)
	return out, err
}
