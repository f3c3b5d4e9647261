package engine

import (
	"context"
	"slices"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/transit"
	"cryptoserve/engine/usecase"
)

// The operations in this file convert ciphertexts from and to the text form vault:vN:BASE64.

// TransitRequest describes a plaintext or ciphertext for a transit key.
type TransitRequest struct {
	Key            string
	Data           []byte // a plaintext, or a ciphertext in text form
	Context        []byte // derivation context; ignored unless the key is derived
	AssociatedData []byte
	Version        uint32 // key version to encrypt with; 0 selects the active one
	Dst            []byte // the result is appended to Dst[:0]; may be nil
	// Input, if not nil, owns Data, Context and AssociatedData. TransitEncrypt and TransitDecrypt wipe it before they
	// write the audit record, unless TransitEncrypt returns ErrNoTransitKey.
	Input Wiper
}

// TransitResult holds a plaintext, or a ciphertext, signature or HMAC in text form.
type TransitResult struct {
	Data     []byte
	Version  uint32 // number of the key version
	Warnings []string
	Public   []byte // the public key for a signature by a derived key
}

// result converts the outcome of an encryption.
func (in *TransitRequest) result(out EncryptResult, err error) (TransitResult, error) {
	if err != nil {
		return TransitResult{}, err
	}
	return TransitResult{
		Data: transit.Standard.Append(in.Dst[:0], out.Version, out.Ciphertext), Version: out.Version, Warnings: out.Warnings,
	}, nil
}

// TransitEncrypt is like Encrypt for a transit key.
func (e *Engine) TransitEncrypt(ctx context.Context, c *usecase.Call, in *TransitRequest) (TransitResult, error) {
	t := e.newMessage(in)
	return in.result(e.EncryptWith(ctx, c, t, &EncryptRequest{
		Context: in.Key, Plaintext: in.Data, AssociatedData: in.AssociatedData, Input: t,
	}))
}

// TransitDecrypt is like Decrypt for a transit key. Every failure that depends on the ciphertext or its key version is
// fault.DecryptFailed, unless a policy or the FIPS mode rejects the algorithm.
func (e *Engine) TransitDecrypt(ctx context.Context, c *usecase.Call, in *TransitRequest) (TransitResult, error) {
	t := e.newMessage(in)
	body := t.parse(in.Data)
	out, err := e.DecryptWith(ctx, c, t, &DecryptRequest{
		Context: in.Key, Ciphertext: body, AssociatedData: in.AssociatedData, Dst: in.Dst, Input: in.Input,
	})
	if err != nil {
		return TransitResult{}, err
	}
	return TransitResult{Data: out.Plaintext, Version: t.source, Warnings: out.Warnings}, nil
}

// TransitRewrap is like Rewrap for a transit key.
func (e *Engine) TransitRewrap(ctx context.Context, c *usecase.Call, in *TransitRequest) (TransitResult, error) {
	t := e.newMessage(in)
	body := t.parse(in.Data)
	return in.result(e.RewrapWith(ctx, c, t, &RewrapRequest{Context: in.Key, Ciphertext: body, AssociatedData: in.AssociatedData}))
}

// TransitDataKey is like DataKey for a transit key. The data key has 128, 256 or 512 bits; 0 selects 256. It ignores
// in.Data.
func (e *Engine) TransitDataKey(
	ctx context.Context, c *usecase.Call, in *TransitRequest, bits int, plaintext bool,
) (key []byte, wrapped TransitResult, err error) {
	request := DataKeyRequest{Context: in.Key, AssociatedData: in.AssociatedData, Bytes: bits / 8}
	var invalid error
	if !slices.Contains([]int{0, 128, 256, 512}, bits) {
		invalid = fault.BadField("bits", "must be 128, 256 or 512")
	}
	out, err := e.DataKeyWith(ctx, c, e.newMessage(in), &request, plaintext, invalid)
	wrapped, err = in.result(out.Wrapped, err)
	return out.Plaintext, wrapped, err
}

// TransitItem is one item of a batch. Its fields have the same meaning as in TransitRequest.
type TransitItem struct {
	Data           []byte
	Context        []byte
	AssociatedData []byte
	Version        uint32
}

// TransitBatchRequest applies one operation to at most MaxBatch items.
type TransitBatchRequest struct {
	Key   string
	Items []TransitItem
	Dst   []byte // the results are appended to Dst[:0]; may be nil
}

// batchOf returns a batch's items and their schemes. If ciphertexts is set, the items are ciphertexts in text form.
func (e *Engine) batchOf(in *TransitBatchRequest, ciphertexts bool) (*BatchRequest, Schemes) {
	out := &BatchRequest{Context: in.Key, Items: make([]BatchItem, len(in.Items))}
	messages := make([]message, len(in.Items))
	for i, item := range in.Items {
		messages[i] = message{engine: e, context: item.Context, requestedVersion: requestedVersion(item.Version)}
		if ciphertexts {
			item.Data = messages[i].parse(item.Data)
		}
		out.Items[i] = BatchItem{Data: item.Data, AssociatedData: item.AssociatedData}
	}
	return out, func(i int) Scheme { return &messages[i] }
}

// toText replaces the data of each successful item by its text form, which it appends to dst[:0].
func toText(b *BatchResult, dst []byte) {
	size := 0
	for i := range b.Items {
		size += transit.Standard.MaxLength(len(b.Items[i].Data))
	}
	b.Dst = slices.Grow(dst[:0], size)
	for i := range b.Items {
		if o, start := &b.Items[i], len(b.Dst); o.Err == nil {
			b.Dst = transit.Standard.Append(b.Dst, o.Version, o.Data)
			o.Data = slices.Clip(b.Dst[start:])
		}
	}
}

// TransitEncryptBatch is like EncryptBatch for a transit key.
func (e *Engine) TransitEncryptBatch(ctx context.Context, c *usecase.Call, in *TransitBatchRequest) (BatchResult, error) {
	request, schemes := e.batchOf(in, false)
	size := 0
	for i := range in.Items {
		size += len(in.Items[i].Data) + transit.Overhead
	}
	request.Dst = make([]byte, 0, size)
	out, err := e.EncryptBatchWith(ctx, c, schemes, request)
	toText(&out, in.Dst)
	return out, err
}

// TransitDecryptBatch is like DecryptBatch for a transit key.
func (e *Engine) TransitDecryptBatch(ctx context.Context, c *usecase.Call, in *TransitBatchRequest) (BatchResult, error) {
	request, schemes := e.batchOf(in, true)
	request.Dst = in.Dst
	return e.DecryptBatchWith(ctx, c, schemes, request)
}

// TransitRewrapBatch is like RewrapBatch for a transit key.
func (e *Engine) TransitRewrapBatch(ctx context.Context, c *usecase.Call, in *TransitBatchRequest) (BatchResult, error) {
	request, schemes := e.batchOf(in, true)
	out, err := e.RewrapBatchWith(ctx, c, schemes, request)
	toText(&out, in.Dst)
	return out, err
}
