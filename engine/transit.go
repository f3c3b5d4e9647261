package engine

import (
	"context"
	"slices"

	"cryptoserve/engine/format/transit"
	"cryptoserve/engine/usecase"
)

// The operations in this file serve the Vault-compatible API. They run the native operations with transitParams, and
// convert ciphertexts from and to the text form vault:vN:BASE64.

// transitParams holds the additional parameters of a transit request. A nil pointer marks a native request.
type transitParams struct {
	context []byte // derivation context; unrelated to the appliance's contexts
	version uint32 // key version to encrypt with; 0 selects the active one
	source  uint32 // key version that the ciphertext names; 0 if its text form is invalid
}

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

func (in *TransitRequest) params() *transitParams {
	return &transitParams{context: in.Context, version: in.Version}
}

// parse returns the body of a ciphertext in text form and sets t.source. An invalid text fails later, like any other
// ciphertext, so that the call is still authorized and audited.
func (t *transitParams) parse(text []byte) (body []byte) {
	t.source, body, _ = transit.Standard.Parse(text)
	return body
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
	return in.result(e.Encrypt(ctx, c, &EncryptRequest{
		Context: in.Key, Plaintext: in.Data, AssociatedData: in.AssociatedData, Input: in.Input, transit: in.params(),
	}))
}

// TransitDecrypt is like Decrypt for a transit key. Every failure that depends on the ciphertext or its key version is
// fault.DecryptFailed, unless a policy or the FIPS mode rejects the algorithm.
func (e *Engine) TransitDecrypt(ctx context.Context, c *usecase.Call, in *TransitRequest) (TransitResult, error) {
	t := in.params()
	body := t.parse(in.Data)
	out, err := e.Decrypt(ctx, c, &DecryptRequest{
		Context: in.Key, Ciphertext: body, AssociatedData: in.AssociatedData, Dst: in.Dst, Input: in.Input, transit: t,
	})
	if err != nil {
		return TransitResult{}, err
	}
	return TransitResult{Data: out.Plaintext, Version: t.source, Warnings: out.Warnings}, nil
}

// TransitRewrap is like Rewrap for a transit key.
func (e *Engine) TransitRewrap(ctx context.Context, c *usecase.Call, in *TransitRequest) (TransitResult, error) {
	t := in.params()
	body := t.parse(in.Data)
	return in.result(e.Rewrap(ctx, c, &RewrapRequest{Context: in.Key, Ciphertext: body, AssociatedData: in.AssociatedData, transit: t}))
}

// TransitDataKey is like DataKey for a transit key. The data key has 128, 256 or 512 bits; 0 selects 256. It ignores
// in.Data.
func (e *Engine) TransitDataKey(
	ctx context.Context, c *usecase.Call, in *TransitRequest, bits int, plaintext bool,
) (key []byte, wrapped TransitResult, err error) {
	request := DataKeyRequest{Context: in.Key, AssociatedData: in.AssociatedData, Bytes: bits / 8, transit: in.params()}
	if bits%8 != 0 {
		request.Bytes = -1 // DataKey rejects and audits the request
	}
	out, err := e.DataKey(ctx, c, &request, plaintext)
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

// native returns the equivalent native request. If ciphertexts is set, the items are ciphertexts in text form.
func (in *TransitBatchRequest) native(ciphertexts bool) *BatchRequest {
	n := len(in.Items)
	out := &BatchRequest{Context: in.Key, Items: make([]BatchItem, n), transit: make([]transitParams, n)}
	for i, item := range in.Items {
		out.transit[i] = transitParams{context: item.Context, version: item.Version}
		if ciphertexts {
			item.Data = out.transit[i].parse(item.Data)
		}
		out.Items[i] = BatchItem{Data: item.Data, AssociatedData: item.AssociatedData}
	}
	return out
}

// toText replaces the data of each successful item by its text form, which it appends to dst[:0].
func (b *BatchResult) toText(dst []byte) {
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
	request, size := in.native(false), 0
	for i := range in.Items {
		size += len(in.Items[i].Data) + transit.Overhead
	}
	request.Dst = make([]byte, 0, size)
	out, err := e.EncryptBatch(ctx, c, request)
	out.toText(in.Dst)
	return out, err
}

// TransitDecryptBatch is like DecryptBatch for a transit key.
func (e *Engine) TransitDecryptBatch(ctx context.Context, c *usecase.Call, in *TransitBatchRequest) (BatchResult, error) {
	request := in.native(true)
	request.Dst = in.Dst
	return e.DecryptBatch(ctx, c, request)
}

// TransitRewrapBatch is like RewrapBatch for a transit key.
func (e *Engine) TransitRewrapBatch(ctx context.Context, c *usecase.Call, in *TransitBatchRequest) (BatchResult, error) {
	out, err := e.RewrapBatch(ctx, c, in.native(true))
	out.toText(in.Dst)
	return out, err
}
