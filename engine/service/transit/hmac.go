package transit

import (
	"cmp"
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/mac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/transitcipher"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/usecase"
)

// HMACRequest describes a message to authenticate with a transit key.
type HMACRequest struct {
	Key     string
	Input   []byte
	Version uint32    // 0 selects the version that serves lookups; verification uses the one that the HMAC names
	Hash    algs.Name // empty selects SHA-256, or the algorithm of a native MAC key
}

// transitMACKey returns the key of an HMAC request. A key of type hmac uses its own key, and any other transit key its
// second key. A native MAC key keeps its algorithm.
func (s *Service) transitMACKey(c *usecase.Call, action rbac.Action, in *HMACRequest, use algs.Use, r *audit.Record) keyops.MACKey {
	hash := cmp.Or(in.Hash, algs.SHA256)
	var isMACKey, isNative bool // set by find
	find := func() (*keyuse.Plan, algs.Row, error) {
		r.Resource = in.Key
		p, err := s.authorizeTransit(c, action, in.Key)
		if err != nil {
			return nil, algs.Row{}, err
		}
		p.DescribeKey(action, r)
		isMACKey = p.TransitKey().Has(keys.PurposeMAC)
		isNative = isMACKey && p.TransitKey().Properties().Type == ""
		row, err := s.hmacAlgorithm(p, isNative, in.Hash, use)
		return p, row, err
	}
	sum := func(ctx context.Context, v *keys.Version, message []byte) ([]byte, error) {
		load := s.keyring.HMACKey
		switch {
		case isNative:
			return s.keyOps.MACWith(ctx, v, &keyops.MACRequest{Message: message})
		case isMACKey:
			load = s.keyring.DEK
		}
		key, err := load(ctx, v)
		if err != nil {
			return nil, err
		}
		defer key.Release()
		return mac.HMAC(hash, key.Key.Reveal(), message)
	}
	return keyops.MACKey{Find: find, Version: in.Version, Sum: sum}
}

// hmacAlgorithm returns the algorithm of an HMAC request, for policies and the audit record.
func (s *Service) hmacAlgorithm(p *keyuse.Plan, isNative bool, hash algs.Name, use algs.Use) (algs.Row, error) {
	name, ok := keyref.HMACNames[cmp.Or(hash, algs.SHA256)]
	switch {
	case !ok:
		return algs.Row{}, fault.BadField("algorithm", "must be SHA-1, SHA-2 or SHA-3")
	case isNative && hash != "" && name != p.NamedKey.Algorithm:
		return algs.Row{}, fault.BadField("algorithm", "must be omitted or match the key's algorithm, "+string(p.NamedKey.Algorithm))
	case isNative:
		return s.keyUse.KeyAlgorithm(p.NamedKey, p.NamedKey.Algorithm, use)
	}
	row := keyref.TransitHMACRow(name)
	return row, s.fips.Check(row, use)
}

// HMAC is like MAC for a transit key. It returns the HMAC in text form.
func (s *Service) HMAC(ctx context.Context, c *usecase.Call, in *HMACRequest) (Result, error) {
	r := c.Begin(rbac.MAC)
	out, err := s.keyOps.MACMessage(ctx, c, s.transitMACKey(c, rbac.MAC, in, algs.Protect, &r), in.Input, &r)
	if err != nil {
		return Result{}, err
	}
	return Result{Data: transitcipher.Standard.Append(nil, out.Version, out.MAC), Version: out.Version, Warnings: out.Warnings}, nil
}

// HMACBatch is like MACBatch for a transit key and at most MaxBatch inputs. It ignores in.Input.
func (s *Service) HMACBatch(ctx context.Context, c *usecase.Call, in *HMACRequest, inputs [][]byte) (encryption.BatchResult, error) {
	items := make([]encryption.BatchItem, len(inputs))
	for i, input := range inputs {
		items[i].Data = input
	}
	out, err := s.encryption.Batch(ctx, c, rbac.MACBatch, &encryption.BatchRequest{Items: items},
		func(r *audit.Record) (encryption.BatchResult, error) {
			out, err := s.keyOps.MACItems(ctx, c, rbac.MACBatch, s.transitMACKey(c, rbac.MACBatch, in, algs.Protect, r), items, r)
			return out.BatchResult, err
		})
	toText(&out, nil)
	return out, err
}

// VerifyHMAC is like VerifyMAC for a transit key and an HMAC in text form.
func (s *Service) VerifyHMAC(ctx context.Context, c *usecase.Call, in *HMACRequest, text []byte) (keyops.VerifyResult, error) {
	r := c.Begin(rbac.VerifyMAC)
	key := s.transitMACKey(c, rbac.VerifyMAC, in, algs.Process, &r)
	find, use, tag := parseTag(key.Find, transitcipher.Standard, "hmac", text)
	key.Find = find
	return s.keyOps.VerifyMACWith(ctx, c, key, use, in.Input, tag, &r)
}
