package engine

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/mac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// MACRequest describes a message to authenticate with a named key.
type MACRequest struct {
	Key           string
	Message       []byte
	Customization []byte // KMAC only
	OutputBytes   int    // 0 selects the algorithm's default
	Version       uint32 // number of the key version; 0 selects the active version
}

// MACResult holds a MAC and the key version that computed it.
type MACResult struct {
	MAC       []byte
	KeyID     string
	Version   uint32
	Algorithm string
	Warnings  []string
}

// MAC computes a MAC with a version of a named key, by default the active one.
func (e *Engine) MAC(ctx context.Context, c *usecase.Call, in *MACRequest) (MACResult, error) {
	r := c.Begin(rbac.MAC)
	r.Resource = in.Key
	return e.macMessage(ctx, c, e.namedMACKey(c, rbac.MAC, *in), in.Message, &r)
}

// macKey is the key of a MAC request.
type macKey struct {
	find    keyFinder
	version uint32 // 0 selects the active version
	sum     func(ctx context.Context, v *keys.Version, message []byte) ([]byte, error)
}

// namedMACKey returns the key and options of a native request. It ignores in.Message.
func (e *Engine) namedMACKey(c *usecase.Call, action rbac.Action, in MACRequest) macKey {
	return macKey{
		find: e.namedKeyFinder(c, action, in.Key, keys.PurposeMAC, algs.Protect), version: in.Version,
		sum: func(ctx context.Context, v *keys.Version, message []byte) ([]byte, error) {
			in.Message = message
			return e.macWith(ctx, v, &in)
		},
	}
}

// macMessage computes the MAC of one message and writes the audit record.
func (e *Engine) macMessage(ctx context.Context, c *usecase.Call, key macKey, message []byte, r *audit.Record) (MACResult, error) {
	r.In = len(message)
	var out MACBatchResult
	err := e.base.RetryIfChanged(ctx, c, r, func() (err error) {
		if out, err = e.macItems(ctx, c, rbac.MAC, key, []BatchItem{{Data: message}}, r); err != nil {
			return err
		}
		r.Out = len(out.Items[0].Data)
		return out.Items[0].Err
	})
	if err := e.base.Finish(c, r, err); err != nil {
		return MACResult{}, err
	}
	return MACResult{
		MAC: out.Items[0].Data, KeyID: out.KeyID, Version: out.Version, Algorithm: out.Algorithm, Warnings: out.Warnings,
	}, nil
}

// MACBatchRequest describes several messages to authenticate with the same key version and options. The fields have
// the same meaning as in MACRequest.
type MACBatchRequest struct {
	Key           string
	Version       uint32
	Customization []byte
	OutputBytes   int
	Items         []BatchItem
}

// MACBatchResult holds one MAC or error per item, and the key version that computed the MACs.
type MACBatchResult struct {
	BatchResult

	KeyID     string
	Version   uint32
	Algorithm string
}

// maxMACBatchBytes limits the total length of the MACs in a batch. A KMAC can be 64 KiB long, and the API's memory
// quota is based on the request size, so a few kilobytes of input could otherwise allocate hundreds of megabytes.
const maxMACBatchBytes = 256 << 10

// MACBatch computes the MAC of each item, as MAC does, and writes one audit record with an entry per item. A failed
// item does not fail the others.
func (e *Engine) MACBatch(ctx context.Context, c *usecase.Call, in *MACBatchRequest) (MACBatchResult, error) {
	shared := MACRequest{Key: in.Key, Version: in.Version, Customization: in.Customization, OutputBytes: in.OutputBytes}
	var out MACBatchResult
	_, err := e.batch(ctx, c, rbac.MACBatch, &BatchRequest{Items: in.Items},
		func(r *audit.Record) (_ BatchResult, err error) {
			r.Resource = in.Key
			if most := maxMACBatchBytes / len(in.Items); in.OutputBytes > most {
				return BatchResult{}, fault.BadField("output_bytes", fmt.Sprintf("must be at most %d in a batch of "+
					"this size; send fewer items", most))
			}
			out, err = e.macItems(ctx, c, rbac.MACBatch, e.namedMACKey(c, rbac.MACBatch, shared), in.Items, r)
			return out.BatchResult, err
		})
	if err != nil {
		return MACBatchResult{}, err
	}
	return out, nil
}

// macItems authorizes a call and computes the MAC of each item. If the key version changes meanwhile, it starts again.
func (e *Engine) macItems(
	ctx context.Context, c *usecase.Call, action rbac.Action, key macKey, items []BatchItem, r *audit.Record,
) (MACBatchResult, error) {
	ctx = quota.WithCaller(ctx, c.Caller())
	for restart := range maxRestarts {
		p, row, err := key.find()
		if err != nil {
			return MACBatchResult{}, err
		}
		if restart == 0 {
			if err := e.base.ChargeContext(c, p.context.Name, len(items)); err != nil {
				return MACBatchResult{}, err
			}
		}
		v, err := p.lookupVersion(key.version)
		if err != nil {
			return MACBatchResult{}, err
		}
		r.Context, r.KeyID, r.Algorithm = p.context.Name, v.ID, string(row.Name)
		out := MACBatchResult{KeyID: v.ID, Version: v.Number, Algorithm: string(row.Name)}
		out.Items, out.Warnings = make([]BatchItemResult, len(items)), e.fipsWarnings(row)
		for i := range items {
			if ctx.Err() != nil {
				return MACBatchResult{}, errBatchCanceled
			}
			o := &out.Items[i]
			o.KeyID, o.Version, o.Algorithm = v.ID, v.Number, out.Algorithm
			var warnings []string
			if warnings, o.Err = e.checkPolicies(p, keys.Protect, row, len(items[i].Data), r); o.Err == nil {
				out.Warnings = mergeWarnings(out.Warnings, warnings)
				o.Data, o.Err = key.sum(ctx, v, items[i].Data)
			}
			if o.Err != nil && !isPolicyDenial(o.Err) && !errors.Is(o.Err, fault.TooLarge) {
				return MACBatchResult{}, o.Err
			}
		}
		if err := e.base.RenewLease(ctx, c, p.strict()); err != nil {
			return MACBatchResult{}, err
		}
		again, err := e.recheckMACs(c, action, p, row, key.version, items, &out, r)
		if err != nil {
			return MACBatchResult{}, err
		}
		if !again {
			e.countUses(p, v, len(items)-out.Failed())
			return out, nil
		}
	}
	return MACBatchResult{}, errKeyChanging
}

// lookupVersion returns the key version with the given number, or the active version for 0, if it may compute MACs or
// convergent ciphertexts.
//
// A deactivated version is accepted when the caller selects it by number, because a lookup in a blind index must
// compute the stored value again. A compromised version is never accepted.
func (p *plan) lookupVersion(number uint32) (*keys.Version, error) {
	if number == 0 {
		return p.active, requireActive(p.active)
	}
	v, err := p.numberedVersion(number)
	if err != nil {
		return nil, err
	}
	if !v.Allows(keys.Process, false) || v.Number < p.minVersion ||
		v.ID != p.active.ID && v.Number < p.transitKey().MinEncryption() {
		return nil, fault.New(fault.KeyState, "engine.key", fmt.Sprintf("version %d of key %q is not usable; check "+
			"the version's state and the key's minimum version", number, p.transitKey().Name()))
	}
	return v, nil
}

// ErrNoKeyVersion is the cause of a fault.NotFound for a version number that an existing key does not have.
var ErrNoKeyVersion = errors.New("unknown version number")

// numberedVersion returns the version of p's key that has the given number, which must not be 0.
func (p *plan) numberedVersion(number uint32) (*keys.Version, error) {
	if number == p.active.Number {
		return p.active, nil
	}
	key := p.transitKey()
	if v := key.version(p.tenant, number); v != nil {
		return v, nil
	}
	return nil, fault.Wrap(fault.NotFound, "engine.key", fmt.Sprintf("key %q has no version %d", key.Name(), number), ErrNoKeyVersion)
}

// recheckMACs confirms that the subject may still compute each MAC, and reports whether the operation must restart
// because it would now use another key version. If a new policy denies an item, only that item fails. Call RenewLease
// first.
func (e *Engine) recheckMACs(
	c *usecase.Call, action rbac.Action, p *plan, row algs.Row, number uint32, items []BatchItem, out *MACBatchResult,
	r *audit.Record,
) (again bool, err error) {
	if e.store.Epoch() == p.epoch {
		return false, nil
	}
	now, err := e.reauthorize(c, action, p)
	if err != nil {
		return false, err
	}
	if v, err := now.lookupVersion(number); err != nil || v.ID != out.KeyID {
		return err == nil, err
	}
	for i := range items {
		if _, err := e.checkPolicies(now, keys.Protect, row, len(items[i].Data), r); err != nil {
			out.Items[i].Data, out.Items[i].Err = nil, err
		}
	}
	return false, nil
}

// countUses counts n uses of v. Uses of a replaced version count as uses on existing data. KeyUsage and the impact
// previews then report that the version is still needed.
func (e *Engine) countUses(p *plan, v *keys.Version, n int) {
	if n > 0 && v.ID == p.active.ID && v.State == keys.Active {
		e.countProtect(p, uint64(n))
		return
	}
	for range n {
		e.countProcess(v)
	}
}

// macWith computes a MAC in the HSM if the key is HSM-protected, and in memory otherwise.
func (e *Engine) macWith(ctx context.Context, v *keys.Version, in *MACRequest) ([]byte, error) {
	o := mac.Options{Customization: in.Customization, OutputBytes: in.OutputBytes}
	if len(v.Wrapped) == 0 {
		key, err := e.dek(ctx, v)
		if err != nil {
			return nil, err
		}
		defer key.release()
		return mac.Sum(v.Algorithm, key.key.Reveal(), in.Message, o)
	}
	n, err := mac.Length(v.Algorithm, o)
	if err != nil {
		return nil, err
	}
	tag, err := e.hsm.MAC(ctx, v.Algorithm, v.Wrapped, in.Message)
	if err != nil {
		return nil, err
	}
	return tag[:min(n, len(tag))], nil
}

// MACVerifyRequest describes a MAC to verify.
type MACVerifyRequest struct {
	MACRequest

	MAC   []byte // its length must be OutputBytes
	KeyID string // if it and Version are unset, versions are tried newest first
}

// VerifyMAC verifies a MAC in constant time. An invalid MAC is reported in the result, not as an error.
func (e *Engine) VerifyMAC(ctx context.Context, c *usecase.Call, in *MACVerifyRequest) (VerifyResult, error) {
	r := c.Begin(rbac.VerifyMAC)
	r.Resource = in.Key
	key := e.namedMACKey(c, rbac.VerifyMAC, in.MACRequest)
	key.find = e.namedKeyFinder(c, rbac.VerifyMAC, in.Key, keys.PurposeMAC, algs.Process)
	return e.verifyMAC(ctx, c, key, versionChoice{keyID: in.KeyID, number: in.Version}, in.Message, in.MAC, &r)
}

// verifyMAC compares the MAC of a message with want and writes the audit record.
func (e *Engine) verifyMAC(
	ctx context.Context, c *usecase.Call, key macKey, use versionChoice, message, want []byte, r *audit.Record,
) (VerifyResult, error) {
	r.In = len(message)
	var out VerifyResult
	err := e.processWith(ctx, c, r, rbac.VerifyMAC, key.find, use, func(ctx context.Context, v *keys.Version, row algs.Row, warnings []string) (bool, error) {
		out.Algorithm, out.Warnings = string(row.Name), warnings
		tag, err := key.sum(ctx, v, message)
		if err != nil {
			return false, err
		}
		if subtle.ConstantTimeCompare(tag, want) != 1 {
			r.Cause = audit.CauseInvalid
			return false, nil
		}
		out.Valid, out.KeyID, r.Cause = true, v.ID, ""
		return true, nil
	}, nil)
	if err != nil {
		return VerifyResult{}, err
	}
	return out, nil
}
