package engine

import (
	"cmp"
	"context"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/transit"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// TransitSignRequest describes a message to sign or verify with a transit key. Clients send Hash and Padding for every
// key type, so they are ignored where they do not apply.
type TransitSignRequest struct {
	Key       string
	Input     []byte
	Version   uint32    // signing only: 0 selects the active version
	Hash      algs.Name // ECDSA and RSA only; empty selects SHA-256
	Prehashed bool      // Input is already a digest
	Padding   signature.Padding
	JWS       bool   // the signature is unpadded base64url and, for ECDSA, r || s instead of DER
	SaltBytes int    // signing with RSA-PSS only; 0 selects the hash length
	Context   []byte // derivation context; ignored unless the key is derived
	// UnknownPadding is an error only for RSA keys, and HasSignatureContext for keys other than RSA and ECDSA.
	UnknownPadding, HasSignatureContext bool
}

func (in *TransitSignRequest) encoding() transit.Encoding {
	if in.JWS {
		return transit.JWS
	}
	return transit.Standard
}

// hashOfDigest names a hash function for each digest size.
var hashOfDigest = map[int]algs.Name{20: algs.SHA1, 28: algs.SHA224, 32: algs.SHA256, 48: algs.SHA384, 64: algs.SHA512}

// options returns the options for a version of k. Only a transit key accepts legacy hashes and other salt lengths, so
// that this API does not weaken a native key.
func (in *TransitSignRequest) options(k TransitKey, v *keys.Version) (o signature.Options, err error) {
	name, native := string(v.Algorithm), k.Properties().Type == ""
	isRSA, isECDSA := strings.HasPrefix(name, "RSA"), strings.HasPrefix(name, "ECDSA")
	switch {
	case isRSA && in.UnknownPadding:
		return o, fault.BadField("signature_algorithm", "must be pss or pkcs1v15")
	case isRSA || isECDSA:
	case in.Prehashed:
		return o, fault.BadField("prehashed", "is not supported by "+name+" keys; send the full message")
	case in.HasSignatureContext:
		return o, fault.BadField("signature_context", "is not supported with "+name+" keys; omit it")
	default:
		return o, transit.Params{Derived: k.Properties().Derived}.CheckContext(in.Context)
	}
	hash, err := (&SignRequest{Hash: string(in.Hash)}).hash(v)
	o = signature.Options{
		Hash: cmp.Or(hash, algs.SHA256), Prehashed: in.Prehashed, Padding: in.Padding, AnySalt: true, AnyHash: true,
		LegacyHash: !native,
	}
	if in.JWS {
		o.Format = signature.FormatRaw
	}
	switch size := signature.DigestBytes(o.Hash); {
	case isECDSA && !native && in.Prehashed && len(in.Input) != size: // an ECDSA signature does not name its hash
		o.Hash = cmp.Or(hashOfDigest[len(in.Input)], o.Hash)
	case isECDSA, in.Padding == signature.PaddingPKCS1, in.SaltBytes == 0, in.SaltBytes == size:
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
func (in *TransitSignRequest) variant(p *plan) algs.Variant {
	if p.transitKey().Properties().Derived {
		return algs.WithDerivedKey
	}
	o, _ := in.options(p.transitKey(), &keys.Version{Algorithm: p.namedKey.Algorithm})
	if o.SaltBytes > signature.DigestBytes(o.Hash) {
		return hashVariants[o.Hash] | algs.WithLongSalt
	}
	return hashVariants[o.Hash]
}

// transitSigningKey finds a transit key that signs.
func (e *Engine) transitSigningKey(c *usecase.Call, action rbac.Action, in *TransitSignRequest, use algs.Use, r *audit.Record) keyFinder {
	return func() (*plan, algs.Row, error) {
		p, err := e.authorizeTransit(c, action, in.Key)
		if err != nil {
			return nil, algs.Row{}, err
		}
		p.describeKey(action, r)
		if p.namedKey == nil || p.namedKey.Purpose != keys.PurposeSign {
			return nil, algs.Row{}, unsupportedByKey(p, "signatures", "use an ECDSA, Ed25519 or RSA key")
		}
		row, err := e.keyAlgorithm(p.namedKey, p.namedKey.Algorithm, use)
		row = row.With(in.variant(p))
		return p, row, cmp.Or(err, e.checkFIPS(row, use))
	}
}

// parseTag parses a signature or HMAC in text form. If the text is invalid, the returned finder reports that once the
// call is authorized.
func parseTag(find keyFinder, encoding transit.Encoding, field string, text []byte) (keyFinder, versionChoice, []byte) {
	number, tag, invalid := encoding.Parse(text)
	if invalid == nil {
		return find, versionChoice{number: number}, tag
	}
	return func() (*plan, algs.Row, error) {
		_, _, err := find()
		return nil, algs.Row{}, cmp.Or[error](err, fault.BadField(field, "must have the form vault:vN:BASE64, in the "+
			"encoding with which it was created"))
	}, versionChoice{}, nil
}

// TransitSign is like Sign for a transit key. It returns the signature in text form.
func (e *Engine) TransitSign(ctx context.Context, c *usecase.Call, in *TransitSignRequest) (TransitResult, error) {
	r := c.Begin(rbac.Sign)
	r.Resource, r.In = in.Key, len(in.Input)
	var out TransitResult
	find, t := e.transitSigningKey(c, rbac.Sign, in, algs.Protect, &r), requestedVersion(in.Version)
	err := e.protectWith(ctx, c, &r, rbac.Sign, find, t, func(ctx context.Context, p *plan, _ algs.Row, warnings []string) error {
		v, err := t.Version(p)
		if err != nil {
			return err
		}
		o, err := in.options(p.transitKey(), v)
		if err != nil {
			return err
		}
		var signed, public []byte
		if p.transitKey().Properties().Derived {
			signed, public, err = e.signDerived(ctx, v, in.Context, in.Input)
		} else {
			signed, err = e.signMessage(ctx, v, in.Input, o)
		}
		out = TransitResult{Data: in.encoding().Append(nil, v.Number, signed), Version: v.Number, Warnings: warnings, Public: public}
		r.Out = len(signed)
		return err
	})
	if err != nil {
		return TransitResult{}, err
	}
	return out, nil
}

// TransitVerify is like Verify for a transit key and a signature in text form. It accepts every RSA-PSS salt length.
func (e *Engine) TransitVerify(ctx context.Context, c *usecase.Call, in *TransitSignRequest, text []byte) (VerifyResult, error) {
	r := c.Begin(rbac.Verify)
	r.Resource, r.In = in.Key, len(in.Input)
	var found *plan
	find, use, signed := parseTag(func() (_ *plan, row algs.Row, err error) {
		found, row, err = e.transitSigningKey(c, rbac.Verify, in, algs.Process, &r)()
		return found, row, err
	}, in.encoding(), "signature", text)
	return e.verify(ctx, c, find, use, &r, func(v *keys.Version, public *signature.PublicKey) error {
		o, err := in.options(found.transitKey(), v)
		if err == nil && found.transitKey().Properties().Derived {
			public, err = e.derivedPublicKey(found.withCaller(ctx, c), v, in.Context)
		}
		if err != nil {
			return err
		}
		return public.Verify(in.Input, signed, o)
	})
}
