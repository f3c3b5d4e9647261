package encryption

import (
	"cmp"
	"context"
	"errors"
	"math"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/usecase"
)

// RewrapRequest describes a ciphertext to re-encrypt with the context's active key version and algorithm.
type RewrapRequest struct {
	Context        string
	Ciphertext     []byte
	AssociatedData []byte
	Dst            []byte

	shared *sharedWork
}

// Rewrap decrypts a ciphertext and encrypts the plaintext with the context's active key version. No plaintext leaves
// the engine.
func (s *Service) Rewrap(ctx context.Context, c *usecase.Call, in *RewrapRequest) (EncryptResult, error) {
	return s.RewrapWith(ctx, c, native{s}, in)
}

// RewrapWith is Rewrap for any scheme.
func (s *Service) RewrapWith(ctx context.Context, c *usecase.Call, scheme Scheme, in *RewrapRequest) (EncryptResult, error) {
	r := c.Begin(rbac.Rewrap)
	r.Context, r.In = in.Context, len(in.Ciphertext)
	old := envelope.Fingerprint(in.Ciphertext)

	out, err := s.rewrap(ctx, c, scheme, rbac.Rewrap, in, &r)
	r.Fingerprints = audit.Rewrapped(old, envelope.Fingerprint(out.Ciphertext))
	if err := s.base.Finish(c, &r, err); err != nil {
		return EncryptResult{}, err
	}
	return out, nil
}

func (s *Service) rewrap(
	ctx context.Context, c *usecase.Call, scheme Scheme, action rbac.Action, in *RewrapRequest, r *audit.Record,
) (EncryptResult, error) {
	plain, err := s.decrypt(ctx, c, scheme, action, &DecryptRequest{
		Context: in.Context, Ciphertext: in.Ciphertext, AssociatedData: in.AssociatedData, shared: in.shared,
	}, r)
	defer clear(plain.Plaintext)
	if err == nil {
		err = s.base.ConfirmLease(c) // check now, because encrypt replaces the call's lease
	}
	if err != nil {
		return EncryptResult{}, err
	}
	r.Resource = plain.KeyID // the previous key version
	out, err := s.encrypt(ctx, c, scheme, action, &EncryptRequest{
		Context: in.Context, Plaintext: plain.Plaintext, AssociatedData: in.AssociatedData, Dst: in.Dst, shared: in.shared,
	}, r)
	out.Warnings = usecase.MergeWarnings(out.Warnings, plain.Warnings)
	return out, err
}

// rewrappedItem is a re-encrypted batch item whose permissions have not yet been rechecked by finishRewrap.
type rewrappedItem struct {
	decryptPlan *keyuse.Plan
	decrypted   DecryptedFrame
	encrypted   encryptedMessage
	record      audit.Record
}

// rewrapBatch re-encrypts all items first and only then rechecks their permissions, so that one read lease covers all
// the rechecks.
func (s *Service) rewrapBatch(ctx context.Context, c *usecase.Call, schemes Schemes, in *BatchRequest, r *audit.Record) (BatchResult, error) {
	p, err := authorizeData(schemes(0), c, rbac.RewrapBatch, in.Context, r)
	if err != nil {
		return BatchResult{}, s.attributeItems(c, err, schemes, in, r)
	}

	shared := newSharedWork()
	defer shared.release()

	out := BatchResult{Items: make([]BatchItemResult, len(in.Items))}
	work := make([]rewrappedItem, len(in.Items))
	for i := range in.Items {
		if ctx.Err() != nil {
			return out, ErrBatchCanceled
		}
		work[i].record.Policies = r.Policies
		err := s.rewrapItem(ctx, c, schemes(i), in.request(i, shared), &work[i])
		r.Policies = work[i].record.Policies
		if err != nil && !isItemError(err) {
			return out, err
		}
		out.Items[i].Err = err
	}
	if err := s.base.RenewLease(ctx, c, p.Strict()); err != nil {
		return out, err
	}
	for i := range in.Items {
		item, w := &out.Items[i], &work[i]
		w.record.Policies = r.Policies
		var res EncryptResult
		if item.Err == nil {
			res, item.Err = s.finishRewrap(ctx, c, schemes(i), in.request(i, shared), w)
		}
		r.Policies = w.record.Policies
		if item.Err != nil && !isItemError(item.Err) {
			return out, item.Err
		}
		*item = BatchItemResult{
			Data: res.Ciphertext, Algorithm: res.Algorithm, KeyID: res.KeyID, Version: res.Version, Format: res.Format,
			Err: item.Err, previousKeyID: w.decrypted.KeyID,
		}
		out.Warnings = usecase.MergeWarnings(out.Warnings, res.Warnings)
	}
	return out, nil
}

// recordPreviousVersions has the items of a rewrap batch name the versions that decrypted them. The record names the
// version that encrypted them, or the oldest one if there are several.
func recordPreviousVersions(r *audit.Record, out *BatchResult) {
	r.Cause = audit.CausePreviousVersions
	r.KeyID = ""

	oldest := uint32(math.MaxUint32)
	for i := range out.Items {
		item := &out.Items[i]
		r.Items[i].KeyID = cmp.Or(fault.KeyOf(item.Err), item.previousKeyID, audit.Unknown)

		if item.Err == nil && item.Version < oldest {
			oldest = item.Version
			r.KeyID = item.KeyID
		}
	}
}

func (in *BatchRequest) request(i int, shared *sharedWork) *RewrapRequest {
	return &RewrapRequest{
		Context: in.Context, Ciphertext: in.Items[i].Data, AssociatedData: in.Items[i].AssociatedData, shared: shared,
	}
}

// rewrapItem decrypts and re-encrypts one item.
func (s *Service) rewrapItem(ctx context.Context, c *usecase.Call, scheme Scheme, in *RewrapRequest, w *rewrappedItem) error {
	var err error
	w.decryptPlan, w.decrypted, err = s.decryptFrame(ctx, c, scheme, rbac.RewrapBatch, &DecryptRequest{
		Context: in.Context, Ciphertext: in.Ciphertext, AssociatedData: in.AssociatedData, shared: in.shared,
	}, &w.record)
	defer clear(w.decrypted.Plaintext)
	for restart := range keyuse.MaxRestarts {
		if err != nil {
			return err
		}
		w.encrypted, err = s.encryptMessage(ctx, c, scheme, rbac.RewrapBatch, &EncryptRequest{
			Context: in.Context, Plaintext: w.decrypted.Plaintext, AssociatedData: in.AssociatedData, shared: in.shared,
		}, restart == 0, &w.record)
		if !errors.Is(err, ErrSuperseded) {
			return err
		}
		err = nil
	}
	return keyuse.ErrKeyChanging
}

// finishRewrap rechecks an item's decryption and encryption. If the key was rotated meanwhile, it rewraps the item
// again.
func (s *Service) finishRewrap(ctx context.Context, c *usecase.Call, scheme Scheme, in *RewrapRequest, w *rewrappedItem) (EncryptResult, error) {
	action := rbac.RewrapBatch
	memo := in.shared.memo()

	if err := s.recheckDecrypt(memo, c, action, w.decryptPlan, &w.decrypted, len(in.Ciphertext), &w.record); err != nil {
		return EncryptResult{}, err
	}
	again, err := s.keyUse.RecheckEncrypt(memo, c, action, w.encrypted.plan, w.encrypted.algorithm, scheme, len(w.decrypted.Plaintext), &w.record)
	if err != nil {
		return EncryptResult{}, err
	}
	if again {
		// The earlier items were rechecked under the call's current read lease. e.rewrap will replace that lease, so
		// first confirm that it is still valid.
		if err := s.base.ConfirmLease(c); err != nil {
			return EncryptResult{}, err
		}
		return s.rewrap(ctx, c, scheme, action, in, &w.record)
	}
	s.countDecrypt(&w.decrypted)
	w.encrypted.warnings = usecase.MergeWarnings(w.encrypted.warnings, w.decrypted.Warnings)
	return s.encryptResult(&w.encrypted, &w.record), nil
}
