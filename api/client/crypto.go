package client

import (
	"context"

	"cryptoserve/api/wire"
)

// Rewrap encrypts a frame's plaintext again, under the context's active key version. The plaintext stays on the server.
func (c *Client) Rewrap(ctx context.Context, req wire.RewrapRequest) (wire.EncryptResponse, error) {
	req.Ciphertext = nonNil(req.Ciphertext)
	return compute[wire.EncryptResponse](ctx, c, "rewrap", req)
}

// EncryptBatch encrypts each item in one context, all under one key version. A nil error does not mean that each item went
// well: look at Failed and at the Error of each result. Results are in the order of the items.
func (c *Client) EncryptBatch(ctx context.Context, req wire.BatchEncryptRequest) (wire.BatchEncryptResponse, error) {
	items := make([]wire.BatchEncryptItem, len(req.Items))
	for i, item := range req.Items {
		item.Plaintext = nonNil(item.Plaintext)
		items[i] = item
	}
	req.Items = items
	answer, err := compute[wire.BatchEncryptResponse](ctx, c, "batch/encrypt", req)
	return answer, checkBatch(err, len(items), len(answer.Results))
}

// DecryptBatch opens each frame in one context. Look at Failed and at the Error of each result. Results are in the order of
// the items.
func (c *Client) DecryptBatch(ctx context.Context, req wire.BatchDecryptRequest) (wire.BatchDecryptResponse, error) {
	req.Items = nonNilFrames(req.Items)
	answer, err := compute[wire.BatchDecryptResponse](ctx, c, "batch/decrypt", req)
	return answer, checkBatch(err, len(req.Items), len(answer.Results))
}

// RewrapBatch does for each frame what Rewrap does. Look at Failed and at the Error of each result.
func (c *Client) RewrapBatch(ctx context.Context, req wire.BatchDecryptRequest) (wire.BatchEncryptResponse, error) {
	req.Items = nonNilFrames(req.Items)
	answer, err := compute[wire.BatchEncryptResponse](ctx, c, "batch/rewrap", req)
	return answer, checkBatch(err, len(req.Items), len(answer.Results))
}

func nonNilFrames(items []wire.BatchDecryptItem) []wire.BatchDecryptItem {
	out := make([]wire.BatchDecryptItem, len(items))
	for i, item := range items {
		item.Ciphertext = nonNil(item.Ciphertext)
		out[i] = item
	}
	return out
}

// checkBatch rejects a response that does not have one result per item.
func checkBatch(err error, items, results int) error {
	if err == nil && items != results {
		return errBatchLength
	}
	return err
}

// nonNil makes sure that an empty byte string is sent as "" and not as null.
func nonNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}
