package engine

import (
	"cmp"
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/mac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/transit"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// TransitHMACRequest describes a message to authenticate with a transit key.
type TransitHMACRequest struct {
	Key     string
	Input   []byte
	Version uint32    // 0 selects the active version; verification uses the version that the HMAC names
	Hash    algs.Name // empty selects SHA-256, or the algorithm of a native MAC key
}

// These HMACs are weaker than their keys: SP 800-57 part 1, table 3.
const (
	hmacSHA1        algs.Name = "HMAC-SHA1"
	hmacSHA224      algs.Name = "HMAC-SHA224"
	hmacSHA3With224 algs.Name = "HMAC-SHA3-224"
)

// hmacNames maps each hash function that a request may select to the name of HMAC with that function.
var hmacNames = map[algs.Name]algs.Name{
	algs.SHA1: hmacSHA1, algs.SHA224: hmacSHA224, algs.SHA3_224: hmacSHA3With224,
	algs.SHA256: algs.HMACSHA256, algs.SHA384: algs.HMACSHA384, algs.SHA512: algs.HMACSHA512,
	algs.SHA3_256: algs.HMACSHA3_256, algs.SHA3_384: "HMAC-SHA3-384", algs.SHA3_512: "HMAC-SHA3-512",
}

// transitMACKey returns the key of an HMAC request. A key of type hmac uses its own key, and any other transit key its
// second key. A native MAC key keeps its algorithm.
func (e *Engine) transitMACKey(c *usecase.Call, action rbac.Action, in *TransitHMACRequest, use algs.Use, r *audit.Record) macKey {
	hash := cmp.Or(in.Hash, algs.SHA256)
	var isMACKey, isNative bool // set by find
	find := func() (*plan, algs.Row, error) {
		r.Resource = in.Key
		p, err := e.authorizeTransit(c, action, in.Key)
		if err != nil {
			return nil, algs.Row{}, err
		}
		p.describeKey(action, r)
		isMACKey = p.namedKey != nil && p.namedKey.Purpose == keys.PurposeMAC
		isNative = isMACKey && p.transitKey().Properties().Type == ""
		row, err := e.hmacAlgorithm(p, isNative, in.Hash, use)
		return p, row, err
	}
	sum := func(ctx context.Context, v *keys.Version, message []byte) ([]byte, error) {
		load := e.hmacKey
		switch {
		case isNative:
			return e.macWith(ctx, v, &MACRequest{Message: message})
		case isMACKey:
			load = e.dek
		}
		key, err := load(ctx, v)
		if err != nil {
			return nil, err
		}
		defer key.release()
		return mac.HMAC(hash, key.key.Reveal(), message)
	}
	return macKey{find: find, version: in.Version, sum: sum}
}

// hmacAlgorithm returns the algorithm of an HMAC request, for policies and the audit record.
func (e *Engine) hmacAlgorithm(p *plan, isNative bool, hash algs.Name, use algs.Use) (algs.Row, error) {
	name, ok := hmacNames[cmp.Or(hash, algs.SHA256)]
	switch {
	case !ok:
		return algs.Row{}, fault.BadField("algorithm", "must be SHA-1, SHA-2 or SHA-3")
	case isNative && hash != "" && name != p.namedKey.Algorithm:
		return algs.Row{}, fault.BadField("algorithm", "must be omitted or match the key's algorithm, "+string(p.namedKey.Algorithm))
	case isNative:
		return e.keyAlgorithm(p.namedKey, p.namedKey.Algorithm, use)
	}
	row := transitHMACRow(name)
	return row, e.checkFIPS(row, use)
}

// transitHMACRow describes one of hmacNames with a transit key. The key has 256 bits or more whatever the hash.
func transitHMACRow(name algs.Name) algs.Row {
	row, _ := algs.Lookup(algs.HMACSHA256)
	switch row.Name = name; name {
	case hmacSHA1: // the Go Cryptographic Module has no SHA-1
		row.SecurityBits, row.QuantumSafe, row.Approval, row.Runs = 128, false, algs.NotApproved, algs.RunsLibrary
	case hmacSHA224, hmacSHA3With224:
		row.SecurityBits = 192
	default:
	}
	return row
}

// TransitHMAC is like MAC for a transit key. It returns the HMAC in text form.
func (e *Engine) TransitHMAC(ctx context.Context, c *usecase.Call, in *TransitHMACRequest) (TransitResult, error) {
	r := c.Begin(rbac.MAC)
	out, err := e.macMessage(ctx, c, e.transitMACKey(c, rbac.MAC, in, algs.Protect, &r), in.Input, &r)
	if err != nil {
		return TransitResult{}, err
	}
	return TransitResult{Data: transit.Standard.Append(nil, out.Version, out.MAC), Version: out.Version, Warnings: out.Warnings}, nil
}

// TransitHMACBatch is like MACBatch for a transit key and at most MaxBatch inputs. It ignores in.Input.
func (e *Engine) TransitHMACBatch(ctx context.Context, c *usecase.Call, in *TransitHMACRequest, inputs [][]byte) (BatchResult, error) {
	items := make([]BatchItem, len(inputs))
	for i, input := range inputs {
		items[i].Data = input
	}
	out, err := e.batch(ctx, c, rbac.MACBatch, &BatchRequest{Items: items},
		func(r *audit.Record) (BatchResult, error) {
			out, err := e.macItems(ctx, c, rbac.MACBatch, e.transitMACKey(c, rbac.MACBatch, in, algs.Protect, r), items, r)
			return out.BatchResult, err
		})
	toText(&out, nil)
	return out, err
}

// TransitVerifyHMAC is like VerifyMAC for a transit key and an HMAC in text form.
func (e *Engine) TransitVerifyHMAC(ctx context.Context, c *usecase.Call, in *TransitHMACRequest, text []byte) (VerifyResult, error) {
	r := c.Begin(rbac.VerifyMAC)
	key := e.transitMACKey(c, rbac.VerifyMAC, in, algs.Process, &r)
	find, use, tag := parseTag(key.find, transit.Standard, "hmac", text)
	key.find = find
	return e.verifyMAC(ctx, c, key, use, in.Input, tag, &r)
}
