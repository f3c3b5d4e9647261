package keyops

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"strings"

	"encoding/json/v2"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Signature formats.
const (
	formatJWS = "jws"
)

// SignRequest describes a message to sign with a named key.
type SignRequest struct {
	Key       string
	Version   uint32 // 0 selects the active version
	VersionID string // signing only: selects a version by ID
	Message   []byte
	Prehashed bool   // Message is already a digest
	Hash      string // ECDSA and RSA only; empty selects the default
	Format    string // "der" or "raw" for ECDSA, or "jws" (detached); empty selects the default
	Padding   string // "pss" or "pkcs1" for RSA; empty selects the default
	Context   []byte // ML-DSA and SLH-DSA only
}

// SignResult holds a signature, or a detached JWS if the requested format is "jws".
type SignResult struct {
	Signature []byte
	JWS       string
	KeyID     string
	Version   uint32
	Algorithm string
	Warnings  []string
}

// Sign signs a message with a named key.
func (s *Service) Sign(ctx context.Context, c *usecase.Call, in *SignRequest) (SignResult, error) {
	r := c.Begin(rbac.Sign)
	r.Resource, r.In = in.Key, len(in.Message)
	var out SignResult
	find := s.signingKeyFinder(c, rbac.Sign, in, algs.Protect)
	choice := signingChoice{keyuse.SigningVersion(in.Version), in.VersionID}
	err := s.keyUse.ProtectWith(ctx, c, &r, rbac.Sign, find, choice, func(ctx context.Context, p *keyuse.Plan, _ algs.Row, warnings []string) error {
		v, err := choice.Version(p)
		if err != nil {
			return err
		}
		out = SignResult{KeyID: v.ID, Version: v.Number, Algorithm: string(v.Algorithm), Warnings: warnings}
		o, err := in.options(v)
		if err != nil {
			return err
		}
		if in.Format == formatJWS {
			out.JWS, err = s.signJWS(ctx, v, in.Message, o)
			r.Out = len(out.JWS)
			return err
		}
		out.Signature, err = s.SignMessage(ctx, v, in.Message, o)
		r.Out = len(out.Signature)
		return err
	})
	if err != nil {
		return SignResult{}, err
	}
	return out, nil
}

// weakerHashes maps a digest size to its variant, for curves that are stronger than the hash.
var weakerHashes = map[int]algs.Variant{32: algs.With256BitHash, 48: algs.With384BitHash}

// signingKeyFinder finds the key of a request. Policies and the audit record see the strength that the hash leaves.
func (s *Service) signingKeyFinder(
	c *usecase.Call, action rbac.Action, in *SignRequest, use algs.Use,
) keyuse.KeyFinder {
	find := s.keyUse.NamedKeyFinder(c, action, in.Key, keys.PurposeSign, use)
	return func() (*keyuse.Plan, algs.Row, error) {
		p, row, err := find()
		if err != nil || !strings.HasPrefix(string(row.Name), "ECDSA") {
			return p, row, s.keyUse.Attribute(c, err, keyuse.VersionChoice{KeyID: in.VersionID})
		}
		size := signature.DigestBytes(algs.Canonical(in.Hash))
		if weaker := row.With(weakerHashes[size]); weaker.SecurityBits < row.SecurityBits {
			row = weaker
		}
		return p, row, nil
	}
}

// signingChoice selects the signing version by number, by ID or by both.
type signingChoice struct {
	keyuse.SigningVersion

	id string
}

// Version implements keyuse.VersionSelector.
func (c signingChoice) Version(p *keyuse.Plan) (*keys.Version, error) {
	if c.id == "" {
		return c.SigningVersion.Version(p)
	}
	named := p.Version(c.id)
	switch {
	case named == nil || named.KeyName != p.NamedKey.Name:
		return nil, fault.New(fault.NotFound, "engine.sign", "key_id is not a version of the key; omit it")
	case c.SigningVersion != 0 && uint32(c.SigningVersion) != named.Number:
		return nil, fault.BadField("version", "is not the number of the version that key_id selects")
	}
	v, err := keyuse.SigningVersion(named.Number).Version(p)
	if err == nil && v.ID != named.ID { // after a recovery, two versions can share a number
		return nil, fault.New(fault.KeyState, "engine.sign", "the version was replaced; omit key_id").ForKey(named.ID)
	}
	return v, err
}

func (in *SignRequest) options(v *keys.Version) (o signature.Options, err error) {
	o = signature.Options{Prehashed: in.Prehashed, Context: in.Context}
	if o.Hash, err = in.HashFor(v); err != nil {
		return o, err
	}
	if o.Padding, err = signature.ParsePadding(in.Padding); err != nil || in.Format == formatJWS {
		return o, err
	}
	o.Format, err = signature.ParseFormat(in.Format)
	return o, err
}

// HashFor returns the requested hash function, or the one to which the version is restricted.
func (in *SignRequest) HashFor(v *keys.Version) (algs.Name, error) {
	asked := algs.Canonical(in.Hash)
	if v.Hash != "" && asked != "" && asked != v.Hash {
		return "", fault.BadField("hash", "must be "+string(v.Hash)+", the only hash function that this key allows")
	}
	return cmp.Or(asked, v.Hash), nil
}

func (s *Service) signJWS(ctx context.Context, v *keys.Version, message []byte, o signature.Options) (string, error) {
	input, o, err := signature.JWSInput(v.Algorithm, o, v.ID, message)
	if err != nil {
		return "", err
	}
	signed, err := s.SignMessage(ctx, v, input, o)
	if err != nil {
		return "", err
	}
	return signature.AssembleJWS(input, signed), nil
}

// SignMessage signs in the HSM if the key is HSM-protected, and in memory otherwise.
func (s *Service) SignMessage(ctx context.Context, v *keys.Version, message []byte, o signature.Options) ([]byte, error) {
	if keyring.IsSlowAlgorithm(v.Algorithm) {
		end, err := s.admission.SlowWork(ctx)
		if err != nil {
			return nil, err
		}
		defer end()
	}
	if len(v.Wrapped) == 0 {
		key, err := s.keyring.SigningKey(ctx, v)
		if err != nil {
			return nil, err
		}
		defer key.Release()
		return key.Key.Sign(message, o)
	}
	if !signature.SignsDigests(v.Algorithm) {
		spki, err := keyenc.MarshalSPKI(v.Algorithm, v.Public)
		if err != nil {
			return nil, fault.Wrap(fault.Internal, "engine.sign", "", err)
		}
		return s.hsm.SignMessage(ctx, v.Algorithm, v.Wrapped, spki, message, o)
	}
	digest, hash, err := signature.Digest(v.Algorithm, message, o)
	if err != nil {
		return nil, err
	}
	raw, err := s.signDigest(ctx, v, hash, o.Padding, digest)
	if err != nil {
		return nil, err
	}
	return signature.FromHSM(v.Algorithm, raw, o.Format)
}

// signDigest signs with an HSM-protected version, in the node's HSM or in the key store that holds it.
func (s *Service) signDigest(
	ctx context.Context, v *keys.Version, hash algs.Name, padding signature.Padding, digest []byte,
) ([]byte, error) {
	if v.Adopted() {
		return s.hsmKeys.SignAdopted(ctx, v, hash, padding, digest)
	}
	spki, err := keyenc.MarshalSPKI(v.Algorithm, v.Public)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "engine.sign", "", err)
	}
	return s.hsm.SignDigest(ctx, v.Algorithm, v.Wrapped, spki, hash, padding, digest)
}

// VerifyRequest describes a signature to verify with a named key.
type VerifyRequest struct {
	SignRequest

	Signature []byte
	JWS       string // instead of Signature, with format jws
	KeyID     string // if empty, versions are tried newest first
}

// VerifyResult reports whether a signature or MAC is valid, and which key version produced it.
type VerifyResult struct {
	Valid     bool
	KeyID     string
	Algorithm string
	Warnings  []string
}

// Verify verifies a signature. An invalid signature is reported in the result, not as an error.
func (s *Service) Verify(ctx context.Context, c *usecase.Call, in *VerifyRequest) (VerifyResult, error) {
	r := c.Begin(rbac.Verify)
	r.Resource, r.In = in.Key, len(in.Message)
	find := s.signingKeyFinder(c, rbac.Verify, &in.SignRequest, algs.Process)

	choice := keyuse.VersionChoice{KeyID: in.KeyID, Number: in.Version}
	if jws := in.JWS; jws != "" {
		choice.Hint = func() string { return kidOf(jws) }
	}
	return s.VerifyWith(ctx, c, find, choice, &r, in.verify)
}

// kidOf returns the kid header of a JWS, or "". It leaves validation to signature.VerifyJWS, whose parser is slower.
func kidOf(jws string) string {
	const maxHeaderBytes = 64 << 10 // VerifyJWS accepts no more
	encoded, _, _ := strings.Cut(jws, ".")
	if len(encoded) > maxHeaderBytes {
		return ""
	}

	text, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return ""
	}

	var header struct {
		KeyID string `json:"kid"`
	}
	if err := json.Unmarshal(text, &header); err != nil {
		return ""
	}
	return header.KeyID
}

// VerifyWith calls check with the key versions that use selects, until it accepts the signature. It writes the audit
// record.
func (s *Service) VerifyWith(
	ctx context.Context, c *usecase.Call, find keyuse.KeyFinder, use keyuse.VersionChoice, r *audit.Record,
	check func(*keys.Version, *signature.PublicKey) error,
) (VerifyResult, error) {
	var out VerifyResult
	err := s.keyUse.ProcessWith(ctx, c, r, rbac.Verify, find, use, func(_ context.Context, v *keys.Version, row algs.Row, warnings []string) (bool, error) {
		out.Algorithm, out.Warnings = string(row.Name), warnings
		public, err := signature.ParsePublic(v.Algorithm, v.Public)
		if err != nil {
			return false, fault.Wrap(fault.Internal, "engine.verify", "", err)
		}
		switch err := check(v, public); {
		case errors.Is(err, signature.ErrInvalid):
			r.Cause = audit.CauseInvalid
			return false, nil
		case err != nil:
			return false, err
		}
		out.Valid, out.KeyID, r.Cause = true, v.ID, ""
		return true, nil
	}, nil)
	if err != nil {
		return VerifyResult{}, err
	}
	return out, nil
}

func (in *VerifyRequest) verify(v *keys.Version, public *signature.PublicKey) error {
	o, err := in.options(v)
	switch isJWS := in.Format == formatJWS; {
	case err != nil:
		return err
	case isJWS && len(in.Signature) != 0:
		return fault.BadField("signature", "cannot be combined with the signature_format 'jws'; send only jws")
	case isJWS: // the kid header is only a hint (RFC 7515 section 4.1.4), and the request names the key
		return signature.VerifyJWS(signature.Only(public), in.JWS, in.Message, o)
	case in.JWS != "":
		return fault.BadField("jws", "requires the signature_format 'jws'")
	default:
		return public.Verify(in.Message, in.Signature, o)
	}
}
