package keyops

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
	"cryptoserve/engine/internal/policyeval"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/encryption"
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
func (s *Service) MAC(ctx context.Context, c *usecase.Call, in *MACRequest) (MACResult, error) {
	r := c.Begin(rbac.MAC)
	r.Resource = in.Key
	return s.MACMessage(ctx, c, s.namedMACKey(c, rbac.MAC, *in), in.Message, &r)
}

// MACKey is the key of a MAC request.
type MACKey struct {
	Find    keyuse.KeyFinder
	Version uint32 // 0 selects the version that serves lookups
	Sum     func(ctx context.Context, v *keys.Version, message []byte) ([]byte, error)
}

// namedMACKey returns the key and options of a native request. It ignores in.Message.
func (s *Service) namedMACKey(c *usecase.Call, action rbac.Action, in MACRequest) MACKey {
	return MACKey{
		Find: s.keyUse.NamedKeyFinder(c, action, in.Key, keys.PurposeMAC, algs.Protect), Version: in.Version,
		Sum: func(ctx context.Context, v *keys.Version, message []byte) ([]byte, error) {
			in.Message = message
			return s.MACWith(ctx, v, &in)
		},
	}
}

// MACMessage computes the MAC of one message and writes the audit record.
func (s *Service) MACMessage(ctx context.Context, c *usecase.Call, key MACKey, message []byte, r *audit.Record) (MACResult, error) {
	r.In = len(message)
	var out MACBatchResult
	err := s.base.RetryIfChanged(ctx, c, r, func() (err error) {
		if out, err = s.MACItems(ctx, c, rbac.MAC, key, []encryption.BatchItem{{Data: message}}, r); err != nil {
			return err
		}
		r.Out = len(out.Items[0].Data)
		return out.Items[0].Err
	})
	if err := s.base.Finish(c, r, err); err != nil {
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
	Items         []encryption.BatchItem
}

// MACBatchResult holds one MAC or error per item, and the key version that computed the MACs.
type MACBatchResult struct {
	encryption.BatchResult

	KeyID     string
	Version   uint32
	Algorithm string
}

// maxMACBatchBytes limits the total length of the MACs in a batch. A KMAC can be 64 KiB long, and the API's memory
// quota is based on the request size, so a few kilobytes of input could otherwise allocate hundreds of megabytes.
const maxMACBatchBytes = 256 << 10

// MACBatch computes the MAC of each item, as MAC does, and writes one audit record with an entry per item. A failed
// item does not fail the others.
func (s *Service) MACBatch(ctx context.Context, c *usecase.Call, in *MACBatchRequest) (MACBatchResult, error) {
	shared := MACRequest{Key: in.Key, Version: in.Version, Customization: in.Customization, OutputBytes: in.OutputBytes}
	var out MACBatchResult
	_, err := s.encryption.Batch(ctx, c, rbac.MACBatch, &encryption.BatchRequest{Items: in.Items},
		func(r *audit.Record) (_ encryption.BatchResult, err error) {
			r.Resource = in.Key
			if most := maxMACBatchBytes / len(in.Items); in.OutputBytes > most {
				return encryption.BatchResult{}, fault.BadField("output_bytes", fmt.Sprintf("must be at most %d in a batch of "+
					"this size; send fewer items", most))
			}
			out, err = s.MACItems(ctx, c, rbac.MACBatch, s.namedMACKey(c, rbac.MACBatch, shared), in.Items, r)
			return out.BatchResult, err
		})
	if err != nil {
		return MACBatchResult{}, err
	}
	return out, nil
}

// MACItems authorizes a call and computes the MAC of each item. If the key version changes meanwhile, it starts again.
func (s *Service) MACItems(
	ctx context.Context, c *usecase.Call, action rbac.Action, key MACKey, items []encryption.BatchItem, r *audit.Record,
) (MACBatchResult, error) {
	ctx = quota.WithCaller(ctx, c.Caller())
	for restart := range keyuse.MaxRestarts {
		p, row, err := key.Find()
		if err != nil {
			return MACBatchResult{}, s.keyUse.Attribute(c, err, keyuse.VersionChoice{Number: key.Version})
		}
		if restart == 0 {
			if err := s.base.ChargeContext(c, p.Context.Name, len(items)); err != nil {
				return MACBatchResult{}, err
			}
		}

		r.Context = p.Context.Name
		v, err := p.LookupVersion(key.Version)
		if err != nil {
			return MACBatchResult{}, err
		}
		r.KeyID, r.Algorithm = v.ID, string(row.Name)
		out := MACBatchResult{KeyID: v.ID, Version: v.Number, Algorithm: string(row.Name)}
		out.Items, out.Warnings = make([]encryption.BatchItemResult, len(items)), s.fips.Warnings(row)

		var memo policyeval.Memo
		for i := range items {
			if ctx.Err() != nil {
				return MACBatchResult{}, encryption.ErrBatchCanceled
			}
			o := &out.Items[i]
			o.KeyID, o.Version, o.Algorithm = v.ID, v.Number, out.Algorithm
			var warnings []string
			if warnings, o.Err = s.keyUse.CheckItemPolicies(&memo, p, keys.Protect, row, len(items[i].Data), r); o.Err == nil {
				out.Warnings = usecase.MergeWarnings(out.Warnings, warnings)
				o.Data, o.Err = key.Sum(ctx, v, items[i].Data)
			}
			if o.Err != nil && !policyeval.IsDenial(o.Err) && !errors.Is(o.Err, fault.TooLarge) {
				return MACBatchResult{}, o.Err
			}
		}

		if key.Version == 0 && out.Failed() < len(items) {
			s.keyUse.NoteLookup(ctx, p, v, true)
		}
		if err := s.base.RenewLease(ctx, c, p.Strict()); err != nil {
			return MACBatchResult{}, err
		}
		again, err := s.recheckMACs(c, action, p, row, key.Version, items, &out, r)
		if err != nil {
			return MACBatchResult{}, err
		}
		if !again {
			s.keyUse.CountUses(p, v, len(items)-out.Failed())
			return out, nil
		}
	}
	return MACBatchResult{}, keyuse.ErrKeyChanging
}

// recheckMACs confirms that the subject may still compute each MAC, and reports whether the operation must restart
// because it would now use another key version. If a new policy denies an item, only that item fails. Call RenewLease
// first.
func (s *Service) recheckMACs(
	c *usecase.Call, action rbac.Action, p *keyuse.Plan, row algs.Row, number uint32, items []encryption.BatchItem, out *MACBatchResult,
	r *audit.Record,
) (again bool, err error) {
	if s.store.Epoch() == p.Epoch {
		return false, nil
	}
	now, err := s.keyUse.Reauthorize(c, action, p)
	if err != nil {
		return false, err
	}
	if v, err := now.LookupVersion(number); err != nil || v.ID != out.KeyID {
		return err == nil, err
	}

	var memo policyeval.Memo
	for i := range items {
		if _, err := s.keyUse.CheckItemPolicies(&memo, now, keys.Protect, row, len(items[i].Data), r); err != nil {
			out.Items[i].Data, out.Items[i].Err = nil, err
		}
	}
	return false, nil
}

// MACWith computes a MAC in the HSM if the key is HSM-protected, and in memory otherwise.
func (s *Service) MACWith(ctx context.Context, v *keys.Version, in *MACRequest) ([]byte, error) {
	o := mac.Options{Customization: in.Customization, OutputBytes: in.OutputBytes}
	if len(v.Wrapped) == 0 {
		key, err := s.keyring.DEK(ctx, v)
		if err != nil {
			return nil, err
		}
		defer key.Release()
		return mac.Sum(v.Algorithm, key.Key.Reveal(), in.Message, o)
	}
	n, err := mac.Length(v.Algorithm, o)
	if err != nil {
		return nil, err
	}
	tag, err := s.hsm.MAC(ctx, v.Algorithm, v.Wrapped, in.Message)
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
func (s *Service) VerifyMAC(ctx context.Context, c *usecase.Call, in *MACVerifyRequest) (VerifyResult, error) {
	r := c.Begin(rbac.VerifyMAC)
	r.Resource = in.Key
	key := s.namedMACKey(c, rbac.VerifyMAC, in.MACRequest)
	key.Find = s.keyUse.NamedKeyFinder(c, rbac.VerifyMAC, in.Key, keys.PurposeMAC, algs.Process)
	return s.VerifyMACWith(ctx, c, key, keyuse.VersionChoice{KeyID: in.KeyID, Number: in.Version}, in.Message, in.MAC, &r)
}

// VerifyMACWith compares the MAC of a message with want and writes the audit record.
func (s *Service) VerifyMACWith(
	ctx context.Context, c *usecase.Call, key MACKey, use keyuse.VersionChoice, message, want []byte, r *audit.Record,
) (VerifyResult, error) {
	r.In = len(message)
	var out VerifyResult
	err := s.keyUse.ProcessWith(ctx, c, r, rbac.VerifyMAC, key.Find, use, func(ctx context.Context, v *keys.Version, row algs.Row, warnings []string) (bool, error) {
		out.Algorithm, out.Warnings = string(row.Name), warnings
		tag, err := key.Sum(ctx, v, message)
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
