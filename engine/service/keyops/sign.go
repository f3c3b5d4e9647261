package keyops

import (
	"cmp"
	"context"
	"errors"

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
	Message   []byte
	Prehashed bool   // Message is already a digest
	Hash      string // ECDSA and RSA only; empty selects the default
	Format    string // "der" or "raw" for ECDSA, or "jws" (detached); empty selects the default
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
	find, choice := s.keyUse.NamedKeyFinder(c, rbac.Sign, in.Key, keys.PurposeSign, algs.Protect), keyuse.SigningVersion(in.Version)
	err := s.keyUse.ProtectWith(ctx, c, &r, rbac.Sign, find, choice, func(ctx context.Context, p *keyuse.Plan, _ algs.Row, warnings []string) error {
		v, err := choice.Version(p)
		if err != nil {
			return err
		}
		out = SignResult{KeyID: v.ID, Version: v.Number, Algorithm: string(v.Algorithm), Warnings: warnings}
		if in.Format == formatJWS {
			out.JWS, err = s.signJWS(ctx, v, in)
			r.Out = len(out.JWS)
			return err
		}
		o, err := in.options(v)
		if err != nil {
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

func (in *SignRequest) options(v *keys.Version) (signature.Options, error) {
	hash, err := in.HashFor(v)
	if err != nil {
		return signature.Options{}, err
	}
	format, err := signature.ParseFormat(in.Format)
	return signature.Options{Hash: hash, Prehashed: in.Prehashed, Format: format, Context: in.Context}, err
}

// HashFor returns the requested hash function, or the one to which the version is restricted.
func (in *SignRequest) HashFor(v *keys.Version) (algs.Name, error) {
	asked := algs.Canonical(in.Hash)
	if v.Hash != "" && asked != "" && asked != v.Hash {
		return "", fault.BadField("hash", "must be "+string(v.Hash)+", the only hash function that this key allows")
	}
	return cmp.Or(asked, v.Hash), nil
}

func (s *Service) signJWS(ctx context.Context, v *keys.Version, in *SignRequest) (string, error) {
	if in.Prehashed || len(in.Context) != 0 {
		return "", fault.BadField("signature_format", "'jws' cannot be combined with a prehashed message or a context string")
	}
	hash, err := in.HashFor(v)
	if err != nil {
		return "", err
	}
	input, o, err := signature.JWSInput(v.Algorithm, hash, v.ID, in.Message)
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
	raw, err := s.signDigest(ctx, v, hash, digest)
	if err != nil {
		return nil, err
	}
	return signature.FromHSM(v.Algorithm, raw, o.Format)
}

// signDigest signs with an HSM-protected version, in the node's HSM or in the key store that holds it.
func (s *Service) signDigest(ctx context.Context, v *keys.Version, hash algs.Name, digest []byte) ([]byte, error) {
	if v.Adopted() {
		return s.hsmKeys.SignAdopted(ctx, v, hash, digest)
	}
	spki, err := keyenc.MarshalSPKI(v.Algorithm, v.Public)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "engine.sign", "", err)
	}
	return s.hsm.SignDigest(ctx, v.Algorithm, v.Wrapped, spki, hash, digest)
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
	find := s.keyUse.NamedKeyFinder(c, rbac.Verify, in.Key, keys.PurposeSign, algs.Process)
	return s.VerifyWith(ctx, c, find, keyuse.VersionChoice{KeyID: in.KeyID, Number: in.Version}, &r, in.verify)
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
	if in.Format != formatJWS {
		o, err := in.options(v)
		if err != nil {
			return err
		}
		return public.Verify(in.Message, in.Signature, o)
	}
	// Ignore the kid header: it is only a hint (RFC 7515 section 4.1.4), and the request names the key.
	return signature.VerifyJWS(signature.Only(public), in.JWS, in.Message)
}
