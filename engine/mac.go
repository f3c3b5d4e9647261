package engine

import (
	"context"
	"crypto/subtle"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/mac"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// MACRequest describes a message to authenticate with a named key.
type MACRequest struct {
	Key           string
	Message       []byte
	Customization []byte // KMAC only
	OutputBytes   int    // 0 selects the algorithm's default
}

// MACResult holds a MAC and the key version that computed it.
type MACResult struct {
	MAC       []byte
	KeyID     string
	Version   uint32
	Algorithm string
	Warnings  []string
}

// MAC computes a MAC with the active version of a named key.
func (e *Engine) MAC(ctx context.Context, c *usecase.Call, in *MACRequest) (MACResult, error) {
	r := c.Begin(rbac.MAC)
	r.Resource, r.In = in.Key, len(in.Message)
	var out MACResult
	err := e.protectWithKey(ctx, c, &r, rbac.MAC, in.Key, keys.PurposeMAC, func(ctx context.Context, p *plan, row algs.Row, warnings []string) error {
		v := p.active
		tag, err := e.macWith(ctx, v, in)
		if err != nil {
			return err
		}
		out = MACResult{MAC: tag, KeyID: v.ID, Version: v.Number, Algorithm: string(row.Name), Warnings: warnings}
		r.Out = len(tag)
		return nil
	})
	if err != nil {
		return MACResult{}, err
	}
	return out, nil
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
	KeyID string // if empty, versions are tried newest first
}

// VerifyMAC verifies a MAC in constant time. An invalid MAC is reported in the result, not as an error.
func (e *Engine) VerifyMAC(ctx context.Context, c *usecase.Call, in *MACVerifyRequest) (VerifyResult, error) {
	r := c.Begin(rbac.VerifyMAC)
	r.Resource, r.In = in.Key, len(in.Message)
	var out VerifyResult
	err := e.processWithKey(ctx, c, &r, rbac.VerifyMAC, in.Key, in.KeyID, keys.PurposeMAC, func(ctx context.Context, v *keys.Version, row algs.Row, warnings []string) (bool, error) {
		out.Algorithm, out.Warnings = string(row.Name), warnings
		tag, err := e.macWith(ctx, v, &in.MACRequest)
		if err != nil {
			return false, err
		}
		if subtle.ConstantTimeCompare(tag, in.MAC) != 1 {
			r.Cause = causeInvalid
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
