package engine

import (
	"cmp"
	"context"
	"errors"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Signature formats.
const (
	formatJWS = "jws"
)

// SignRequest asks to sign a message with a key object.
type SignRequest struct {
	Key       string
	Message   []byte
	Prehashed bool   // the message is its digest already
	Hash      string // of ECDSA and RSA; empty means the algorithm's own
	Format    string // der or raw for ECDSA, jws for a detached JWS; empty means the usual one
	Context   []byte // ML-DSA and SLH-DSA only
}

// SignResult holds the signature, or the detached JWS when that was asked for.
type SignResult struct {
	Signature []byte
	JWS       string
	KeyID     string
	Version   uint32
	Algorithm string
	Warnings  []string
}

// Sign signs with the active version of a key object.
func (e *Engine) Sign(ctx context.Context, c *usecase.Call, in *SignRequest) (SignResult, error) {
	r := c.Begin(rights.Sign)
	r.Resource, r.In = in.Key, len(in.Message)
	var out SignResult
	err := e.protectWithKey(ctx, c, &r, rights.Sign, in.Key, keys.PurposeSign, func(ctx context.Context, p *plan, _ algs.Row, warnings []string) (err error) {
		v := p.active
		out = SignResult{KeyID: v.ID, Version: v.Number, Algorithm: string(v.Algorithm), Warnings: warnings}
		if in.Format == formatJWS {
			out.JWS, err = e.signJWS(ctx, v, in)
			r.Out = len(out.JWS)
			return err
		}
		o, err := in.options(v)
		if err != nil {
			return err
		}
		out.Signature, err = e.signMessage(ctx, v, in.Message, o)
		r.Out = len(out.Signature)
		return err
	})
	if err != nil {
		return SignResult{}, err
	}
	return out, nil
}

func (in *SignRequest) options(v *keys.Version) (signature.Options, error) {
	hash, err := in.hash(v)
	if err != nil {
		return signature.Options{}, err
	}
	format, err := signature.ParseFormat(in.Format)
	return signature.Options{Hash: hash, Prehashed: in.Prehashed, Format: format, Context: in.Context}, err
}

// hash returns the hash function that is asked for, or that the version is restricted to.
func (in *SignRequest) hash(v *keys.Version) (algs.Name, error) {
	asked := algs.Canonical(in.Hash)
	if v.Hash != "" && asked != "" && asked != v.Hash {
		return "", fault.BadField("hash", "the key was made for "+string(v.Hash)+" only")
	}
	return cmp.Or(asked, v.Hash), nil
}

func (e *Engine) signJWS(ctx context.Context, v *keys.Version, in *SignRequest) (string, error) {
	if in.Prehashed || len(in.Context) != 0 {
		return "", fault.BadField("signature_format", "jws signs a whole message without a context string")
	}
	hash, err := in.hash(v)
	if err != nil {
		return "", err
	}
	input, o, err := signature.JWSInput(v.Algorithm, hash, v.ID, in.Message)
	if err != nil {
		return "", err
	}
	signed, err := e.signMessage(ctx, v, input, o)
	if err != nil {
		return "", err
	}
	return signature.AssembleJWS(input, signed), nil
}

// signMessage signs in the token or on this node, depending on where the version's key is.
func (e *Engine) signMessage(ctx context.Context, v *keys.Version, message []byte, o signature.Options) ([]byte, error) {
	if isSlowAlgorithm(v.Algorithm) {
		end, err := acquireSlot(ctx, e.slowQueue)
		if err != nil {
			return nil, err
		}
		defer end()
	}
	if len(v.Wrapped) == 0 {
		key, err := e.signingKey(ctx, v)
		if err != nil {
			return nil, err
		}
		defer key.release()
		return key.key.Sign(message, o)
	}
	digest, hash, err := signature.Digest(v.Algorithm, message, o)
	if err != nil {
		return nil, err
	}
	spki, err := keyenc.MarshalSPKI(v.Algorithm, v.Public)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "engine.sign", "", err)
	}
	raw, err := e.hsm.SignDigest(ctx, v.Algorithm, v.Wrapped, spki, hash, digest)
	if err != nil {
		return nil, err
	}
	return signature.FromToken(v.Algorithm, raw, o.Format)
}

// protectWithKey runs a protecting operation with a key object: authorize, work with the active version, recheck, record. work
// runs again if another version became active meanwhile.
func (e *Engine) protectWithKey(
	ctx context.Context, c *usecase.Call, r *audit.Record, action rights.Action, name string, purpose keys.Purpose,
	work func(ctx context.Context, p *plan, row algs.Row, warnings []string) error,
) error {
	ctx = quota.WithCaller(ctx, c.Caller())
	err := e.base.RetryIfChanged(ctx, c, r, func() error {
		for restart := range maxRestarts {
			p, row, err := e.keyPlan(c, action, name, purpose, algs.Protect)
			if err != nil {
				return err
			}
			if restart == 0 {
				if err := e.base.ChargeContext(c, p.context.Name, 1); err != nil {
					return err
				}
			}
			if err := requireProtect(p.active); err != nil {
				return err
			}
			r.Context, r.KeyID, r.Algorithm = p.context.Name, p.active.ID, string(p.active.Algorithm)
			policyWarnings, err := e.checkPolicies(p, keys.Protect, row, r.In, r)
			if err != nil {
				return err
			}
			if err := work(ctx, p, row, mergeWarnings(e.fipsWarnings(row), policyWarnings)); err != nil {
				return err
			}
			if err := e.base.RenewLease(ctx, c, p.strict()); err != nil {
				return err
			}
			again, err := e.recheckProtect(c, action, p, row, r.In, r)
			if err != nil {
				return err
			}
			if !again {
				e.countProtect(p, 1)
				return nil
			}
		}
		return errKeyChanging
	})
	return e.base.Finish(c, r, err)
}

// keyPlan authorizes an action with a key object, and checks the key's purpose and algorithm.
func (e *Engine) keyPlan(c *usecase.Call, action rights.Action, name string, purpose keys.Purpose, use algs.Use) (*plan, algs.Row, error) {
	p, err := e.authorizeKey(c, action, name)
	if err != nil {
		return nil, algs.Row{}, err
	}
	if p.namedKey.Purpose != purpose {
		return nil, algs.Row{}, fault.New(fault.Conflict, "engine.key", "the key is for "+p.namedKey.Purpose.String()+", not for "+purpose.String())
	}
	row, ok := algs.Lookup(p.namedKey.Algorithm)
	if !ok {
		return nil, algs.Row{}, fault.New(fault.AlgorithmDisallowed, "engine.key", "the key's algorithm is not known to this node")
	}
	return p, row, e.checkFIPS(row, use)
}

// maxCandidateVersions bounds the versions that one call tries if it names none.
const maxCandidateVersions = 16

// processWithKey runs a processing operation with a key object. It calls work with the version that keyID names, or with each
// usable version, newest first, until work reports true. If it never does, the result is noMatchErr, which may be nil.
func (e *Engine) processWithKey(
	ctx context.Context, c *usecase.Call, r *audit.Record, action rights.Action, name, keyID string, purpose keys.Purpose,
	work func(ctx context.Context, v *keys.Version, row algs.Row, warnings []string) (bool, error), noMatchErr error,
) error {
	ctx = quota.WithCaller(ctx, c.Caller())
	err := e.base.RetryIfChanged(ctx, c, r, func() error {
		p, row, err := e.keyPlan(c, action, name, purpose, algs.Process)
		if err != nil {
			return err
		}
		r.Context, r.Algorithm = p.context.Name, string(p.namedKey.Algorithm)
		if err := e.base.ChargeContext(c, p.context.Name, 1); err != nil {
			return err
		}
		if action == rights.KeyDecrypt || action == rights.Decapsulate || action == rights.Agree { // the answer is a secret
			if err := e.base.SpendBudget(c, p.context.Name, p.budget, 1, r.In); err != nil {
				return err
			}
		}
		// Before any version is looked up, so that a refusal reveals nothing about versions.
		policyWarnings, err := e.checkPolicies(p, keys.Process, row, r.In, r)
		if err != nil {
			return err
		}
		warnings := mergeWarnings(e.fipsWarnings(row), policyWarnings)
		candidates, err := p.candidates(keyID)
		if err != nil {
			return err
		}
		if keyID != "" {
			r.KeyID = keyID
		}
		for _, v := range candidates {
			done, err := work(ctx, v, row, warnings)
			if err != nil {
				return err
			}
			if !done {
				continue
			}
			r.KeyID = v.ID
			if err := e.base.RenewLease(ctx, c, p.strict()); err != nil {
				return err
			}
			if err := e.recheckProcess(c, action, p, v, row, r); err != nil {
				return err
			}
			e.countProcess(v)
			return nil
		}
		if err := e.base.RenewLease(ctx, c, p.strict()); err != nil {
			return err
		}
		if err := e.recheckProcess(c, action, p, nil, row, r); err != nil {
			return err
		}
		return errNoVersionMatched
	})
	if errors.Is(err, errNoVersionMatched) {
		err = noMatchErr
	}
	return e.base.Finish(c, r, err)
}

// errNoVersionMatched means that work succeeded with no version. It has the kind NotFound so that the operation is retried if
// records changed.
var errNoVersionMatched = fault.New(fault.NotFound, "engine.key", "no version of the key did it")

// candidates returns the versions of the plan's key object that may process, newest first, or only the one with this id.
func (p *plan) candidates(keyID string) ([]*keys.Version, error) {
	if keyID == "" && p.namedKey.Versions == 1 {
		return p.processable([]*keys.Version{p.active})
	}
	if keyID != "" {
		v := p.tenant.Version(keyID)
		if v == nil || v.Object != p.namedKey.Name {
			return nil, fault.New(fault.NotFound, "engine.key", "the key has no such version")
		}
		return p.processable([]*keys.Version{v})
	}
	return p.processable(p.tenant.ObjectVersions(p.namedKey.Name))
}

func (p *plan) processable(list []*keys.Version) ([]*keys.Version, error) {
	var may []*keys.Version
	for _, v := range list {
		if p.mayProcess(v) && len(may) < maxCandidateVersions {
			may = append(may, v)
		}
	}
	if len(may) == 0 {
		return nil, fault.New(fault.KeyState, "engine.key", "no such version of the key may process")
	}
	return may, nil
}

// recheckProcess authorizes again if the epoch has changed since the plan was compiled. RenewLease comes first. v is nil if no
// version matched.
func (e *Engine) recheckProcess(
	c *usecase.Call, action rights.Action, p *plan, v *keys.Version, row algs.Row, r *audit.Record,
) error {
	if e.store.Epoch() == p.epoch {
		return nil
	}
	now, err := e.authorizeKey(c, action, p.namedKey.Name)
	if err != nil {
		return err
	}
	if _, err := e.checkPolicies(now, keys.Process, row, r.In, r); err != nil || v == nil {
		return err
	}
	if again := now.tenant.Version(v.ID); again == nil || !now.mayProcess(again) {
		e.evictKey(v.ID)
		return fault.New(fault.KeyState, "engine.key", "no such version of the key may process")
	}
	return nil
}

// VerifyRequest asks whether a signature of a message was made with a key object.
type VerifyRequest struct {
	SignRequest

	Signature []byte
	JWS       string // instead of Signature, with format jws
	KeyID     string // the version that signed; empty tries them, newest first
}

// VerifyResult reports whether the signature is valid, and which version made it.
type VerifyResult struct {
	Valid     bool
	KeyID     string
	Algorithm string
	Warnings  []string
}

// causeInvalid marks the audit record of a check that found a signature, MAC or password not valid.
const causeInvalid = "invalid"

// Verify checks a signature. An invalid signature is a result, not an error.
func (e *Engine) Verify(ctx context.Context, c *usecase.Call, in *VerifyRequest) (VerifyResult, error) {
	r := c.Begin(rights.Verify)
	r.Resource, r.In = in.Key, len(in.Message)
	var out VerifyResult
	err := e.processWithKey(ctx, c, &r, rights.Verify, in.Key, in.KeyID, keys.PurposeSign, func(ctx context.Context, v *keys.Version, row algs.Row, warnings []string) (bool, error) {
		out.Algorithm, out.Warnings = string(row.Name), warnings
		err := in.verify(v)
		switch {
		case errors.Is(err, signature.ErrInvalid):
			r.Cause = causeInvalid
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

func (in *VerifyRequest) verify(v *keys.Version) error {
	public, err := signature.ParsePublic(v.Algorithm, v.Public)
	if err != nil {
		return fault.Wrap(fault.Internal, "engine.verify", "", err)
	}
	if in.Format != formatJWS {
		o, err := in.options(v)
		if err != nil {
			return err
		}
		return public.Verify(in.Message, in.Signature, o)
	}
	// The kid is a hint (RFC 7515 section 4.1.4), and the request has named the key.
	return signature.VerifyJWS(signature.Only(public), in.JWS, in.Message)
}
