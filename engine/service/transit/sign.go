package transit

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/crypto/strength"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/transitcipher"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/usecase"
)

// Special values of SignRequest.SaltBytes.
const (
	SaltOfHash  = -1 // as long as the digest
	SaltInvalid = -2 // an error only for an RSA-PSS signature
)

// SignRequest describes a message to sign or verify with a transit key. Clients send Hash and Padding for every
// key type, so they are ignored where they do not apply.
type SignRequest struct {
	Key       string
	Input     []byte
	Version   uint32    // signing only: 0 selects the active version
	Hash      algs.Name // ECDSA and RSA only; empty selects SHA-256
	Prehashed bool      // Input is already a digest
	Padding   signature.Padding
	JWS       bool   // the signature is unpadded base64url and, for ECDSA, r || s instead of DER
	SaltBytes int    // RSA-PSS only; 0 signs with the hash length and verifies every length
	Context   []byte // derivation context; ignored unless the key is derived
	// UnknownPadding is an error only for RSA keys, and HasSignatureContext for keys other than RSA and ECDSA.
	UnknownPadding, HasSignatureContext bool
}

func (in *SignRequest) encoding() transitcipher.Encoding {
	if in.JWS {
		return transitcipher.JWS
	}
	return transitcipher.Standard
}

// hashOfDigest names a hash function for each digest size.
var hashOfDigest = map[int]algs.Name{20: algs.SHA1, 28: algs.SHA224, 32: algs.SHA256, 48: algs.SHA384, 64: algs.SHA512}

// options returns the options for a version of k. Only a transit key accepts legacy hashes and other salt lengths, so
// that this API does not weaken a native key.
func (in *SignRequest) options(k keyref.TransitKey, v *keys.Version) (o signature.Options, err error) {
	name, native := string(v.Algorithm), k.Properties().Type == ""
	isRSA, isECDSA := strings.HasPrefix(name, "RSA"), strings.HasPrefix(name, "ECDSA")
	switch {
	case isRSA && in.UnknownPadding:
		return o, fault.BadField("signature_algorithm", "must be pss or pkcs1v15")
	case isRSA && !signature.SupportsPadding(v.Algorithm, in.Padding):
		return o, fault.BadField("signature_algorithm", "is not the padding scheme of this key")
	case isRSA || isECDSA:
	case in.Prehashed:
		return o, fault.BadField("prehashed", "is not supported by "+name+" keys; send the full message")
	case in.HasSignatureContext:
		return o, fault.BadField("signature_context", "is not supported with "+name+" keys; omit it")
	default:
		return o, transitcipher.Params{Derived: k.Properties().Derived}.CheckContext(in.Context)
	}
	hash, err := (&keyops.SignRequest{Hash: string(in.Hash)}).HashFor(v)
	o = signature.Options{Hash: cmp.Or(hash, algs.SHA256), Prehashed: in.Prehashed, LegacyHash: !native}
	if isRSA {
		o.Padding = in.Padding
	}
	if in.JWS {
		o.Format = signature.FormatRaw
	}
	switch size := signature.DigestBytes(o.Hash); {
	case isECDSA && !native && in.Prehashed && len(in.Input) != size: // an ECDSA signature does not name its hash
		o.Hash = cmp.Or(hashOfDigest[len(in.Input)], o.Hash)
	case isECDSA, in.Padding == signature.PaddingPKCS1:
	case in.SaltBytes == 0, in.SaltBytes == SaltOfHash, in.SaltBytes == size:
	case native:
		return o, fault.BadField("salt_length", "must be auto or hash for a native key")
	default:
		o.SaltBytes = in.SaltBytes
	}
	return o, err
}

var hashVariants = map[algs.Name]algs.Variant{
	algs.SHA1: algs.WithSHA1, algs.SHA224: algs.With224BitHash, algs.SHA3_224: algs.With224BitHash, algs.NoHash: algs.WithNoHash,
}

// variant returns how the request weakens the algorithm of p's key. Invalid options are reported when they are used.
func (in *SignRequest) variant(p *keyuse.Plan) algs.Variant {
	if p.TransitKey().Properties().Derived {
		return algs.WithDerivedKey
	}
	o, _ := in.options(p.TransitKey(), &keys.Version{Algorithm: p.NamedKey.Algorithm})
	if strength.PSSSalt(o.SaltBytes, signature.DigestBytes(o.Hash)) != "" {
		return hashVariants[o.Hash] | algs.WithLongSalt
	}
	return hashVariants[o.Hash]
}

// transitSigningKey finds a transit key that signs.
func (s *Service) transitSigningKey(c *usecase.Call, action rbac.Action, in *SignRequest, use algs.Use, r *audit.Record) keyuse.KeyFinder {
	return func() (*keyuse.Plan, algs.Row, error) {
		p, err := s.authorizeTransit(c, action, in.Key)
		if err != nil {
			return nil, algs.Row{}, err
		}
		p.DescribeKey(action, r)
		if !p.TransitKey().Has(keys.PurposeSign) {
			return nil, algs.Row{}, unsupportedByKey(p, "signatures", "use an ECDSA, Ed25519 or RSA key")
		}
		row, err := s.keyUse.KeyAlgorithm(p.NamedKey, p.NamedKey.Algorithm, use)
		row = row.With(in.variant(p))
		return p, row, cmp.Or(err, s.fips.Check(row, use))
	}
}

// parseTag parses a signature or HMAC in text form. If the text is invalid, the returned finder reports that once the
// call is authorized.
func parseTag(find keyuse.KeyFinder, encoding transitcipher.Encoding, field string, text []byte) (keyuse.KeyFinder, keyuse.VersionChoice, []byte) {
	number, tag, invalid := encoding.Parse(text)
	if invalid == nil {
		return find, keyuse.VersionChoice{Number: number}, tag
	}
	return func() (*keyuse.Plan, algs.Row, error) {
		_, _, err := find()
		return nil, algs.Row{}, cmp.Or[error](err, fault.BadField(field, "must have the form vault:vN:BASE64, in the "+
			"encoding with which it was created"))
	}, keyuse.VersionChoice{}, nil
}

// Sign is like Sign for a transit key. It returns the signature in text form.
func (s *Service) Sign(ctx context.Context, c *usecase.Call, in *SignRequest) (Result, error) {
	r := c.Begin(rbac.Sign)
	r.Resource, r.In = in.Key, len(in.Input)
	var out Result
	find, t := s.transitSigningKey(c, rbac.Sign, in, algs.Protect, &r), requestedVersion(in.Version)
	err := s.keyUse.ProtectWith(ctx, c, &r, rbac.Sign, find, t, func(ctx context.Context, p *keyuse.Plan, _ algs.Row, warnings []string) error {
		v, err := t.Version(p)
		if err != nil {
			return err
		}
		o, err := in.options(p.TransitKey(), v)
		if err != nil {
			return err
		}
		var signed, public []byte
		if p.TransitKey().Properties().Derived {
			signed, public, err = s.signDerived(ctx, v, in.Context, in.Input)
		} else {
			signed, err = s.keyOps.SignMessage(ctx, v, in.Input, o)
		}
		out = Result{Data: in.encoding().Append(nil, v.Number, signed), Version: v.Number, Warnings: warnings, Public: public}
		r.Out = len(signed)
		return err
	})
	if err != nil {
		return Result{}, err
	}
	return out, nil
}

// Verify is like Verify for a transit key and a signature in text form.
func (s *Service) Verify(ctx context.Context, c *usecase.Call, in *SignRequest, text []byte) (keyops.VerifyResult, error) {
	r := c.Begin(rbac.Verify)
	r.Resource, r.In = in.Key, len(in.Input)
	unsalted := *in
	unsalted.SaltBytes = 0 // a long salt only draws a warning here
	var found *keyuse.Plan
	find, use, signed := parseTag(func() (_ *keyuse.Plan, row algs.Row, err error) {
		found, row, err = s.transitSigningKey(c, rbac.Verify, &unsalted, algs.Process, &r)()
		return found, row, err
	}, in.encoding(), "signature", text)

	var warnings []string
	out, err := s.keyOps.VerifyWith(ctx, c, find, use, &r, func(v *keys.Version, public *signature.PublicKey) error {
		o, err := unsalted.options(found.TransitKey(), v)
		if key, _ := found.KeyOf(v); err == nil && key.Properties().Derived && len(in.Context) > 0 {
			public, err = s.derivedPublicKey(found.WithCaller(ctx, c), v, in.Context)
		}
		if err != nil {
			return err
		}
		o.AnySalt = in.SaltBytes == 0
		if in.SaltBytes != SaltOfHash {
			o.SaltBytes = in.SaltBytes
		}
		if err := public.Verify(in.Input, signed, o); err != nil {
			return err
		}

		warnings = s.saltWarnings(v.Algorithm, public, in.Input, signed, o)
		return nil
	})
	if err != nil {
		return keyops.VerifyResult{}, err
	}

	out.Warnings = slices.Concat(out.Warnings, warnings)
	return out, nil
}
