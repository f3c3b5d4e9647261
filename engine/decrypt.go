package engine

import (
	"cmp"
	"context"
	"errors"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/usecase"
)

// DecryptRequest describes a ciphertext to decrypt in a context of the subject's tenant.
type DecryptRequest struct {
	Context        string
	Ciphertext     []byte
	AssociatedData []byte
	Dst            []byte // the plaintext is appended to Dst[:0]; may be nil
	// Input, if not nil, owns Ciphertext and AssociatedData. Decrypt wipes it before it writes the audit record.
	Input Wiper
}

// DecryptResult holds the plaintext. Rewrap is set if the ciphertext should be re-encrypted, because it does not use
// the context's current key version or format.
type DecryptResult struct {
	Plaintext []byte
	KeyID     string
	Rewrap    bool
	Warnings  []string
}

// Causes of a failed decryption, for the audit record only: the caller gets the same error for all of them.
const (
	causeFrame      fault.Cause = "frame"
	causeContext    fault.Cause = "context"
	causeKey        fault.Cause = "key"
	causeKeyState   fault.Cause = "key-state"
	causeAlgorithm  fault.Cause = "algorithm"
	causeCommitment fault.Cause = "commitment"
	causeTag        fault.Cause = "tag"
)

func decryptFailed(cause fault.Cause) error {
	return fault.Wrap(fault.DecryptFailed, "engine.decrypt", "decryption failed", cause)
}

// errInvalidFrame is the error for a ciphertext that cannot be parsed. It is preallocated because every item of a batch
// may fail with it.
var errInvalidFrame = decryptFailed(causeFrame)

// Decrypt decrypts a ciphertext. Every failure that depends on the ciphertext or its key is fault.DecryptFailed, with
// two exceptions:
//
//   - fault.ContextMismatch, if the ciphertext belongs to another context in which the subject may decrypt.
//   - fault.AlgorithmNotApproved, if the FIPS mode does not allow its algorithm.
func (e *Engine) Decrypt(ctx context.Context, c *usecase.Call, in *DecryptRequest) (DecryptResult, error) {
	return e.DecryptWith(ctx, c, native{e}, in)
}

// DecryptWith is Decrypt for any scheme.
func (e *Engine) DecryptWith(ctx context.Context, c *usecase.Call, scheme Scheme, in *DecryptRequest) (DecryptResult, error) {
	r := c.Begin(rbac.Decrypt)
	r.Context, r.In = in.Context, len(in.Ciphertext)
	var out DecryptResult
	err := e.base.RetryIfChanged(ctx, c, &r, func() (err error) {
		out, err = e.decrypt(ctx, c, scheme, rbac.Decrypt, in, &r)
		return err
	})
	if in.Input != nil {
		in.Input.Wipe()
	}
	if err := e.base.Finish(c, &r, err); err != nil {
		clear(out.Plaintext)
		return DecryptResult{}, err
	}
	return out, nil
}

// decrypt decrypts one ciphertext for an action and fills in the audit record.
func (e *Engine) decrypt(
	ctx context.Context, c *usecase.Call, scheme Scheme, action rbac.Action, in *DecryptRequest, r *audit.Record,
) (DecryptResult, error) {
	p, o, err := e.decryptFrame(ctx, c, scheme, action, in, r)
	if err != nil {
		return DecryptResult{}, err
	}
	if err = e.base.RenewLease(ctx, c, p.strict()); err == nil {
		err = e.recheckDecrypt(c, action, p, &o, len(in.Ciphertext), r)
	}
	if err != nil {
		clear(o.plaintext)
		return DecryptResult{}, err
	}
	e.countDecrypt(&o)
	r.Out = len(o.plaintext)
	return DecryptResult{Plaintext: o.plaintext, KeyID: o.keyID, Rewrap: o.needsRewrap(p), Warnings: o.warnings}, nil
}

// decryptFrame authorizes the call, checks limits and policies, and decrypts one ciphertext. The caller must not
// release the plaintext until recheckDecrypt has confirmed that the permission still holds.
func (e *Engine) decryptFrame(
	ctx context.Context, c *usecase.Call, scheme Scheme, action rbac.Action, in *DecryptRequest, r *audit.Record,
) (*plan, decryptedFrame, error) {
	p, err := authorizeData(scheme, c, action, in.Context, r)
	if err != nil {
		return nil, decryptedFrame{}, err
	}
	if err := e.base.ChargeContext(c, p.context.Name, 1); err != nil {
		return nil, decryptedFrame{}, err
	}
	if action != rbac.Rewrap && action != rbac.RewrapBatch { // a rewrap returns no plaintext
		if err := e.base.SpendBudget(c, p.context.Name, p.budget, 1, len(in.Ciphertext)); err != nil {
			return nil, decryptedFrame{}, err
		}
	}
	o, unmet, err := scheme.Decrypt(ctx, c, action, p, *in, r.Policies)
	r.KeyID, r.Algorithm, r.Format, r.Policies = o.keyID, string(o.row.Name), o.frame.Format, unmet
	return p, o, err
}

// decryptedFrame holds a parsed ciphertext (frame) and its plaintext. It is partially filled in if decryption fails.
type decryptedFrame struct {
	frame     envelope.Frame
	keyID     string // empty until a usable key is found
	row       algs.Row
	version   *keys.Version // nil for a legacy key, or until a usable key is found
	legacy    bool          // the key came from upstream CryptoServe; see imported
	imported  *keys.LegacyKey
	plaintext []byte
	warnings  []string // from policies
}

// needsRewrap reports whether the ciphertext should be re-encrypted because it does not use the context's current key
// version or format.
func (o *decryptedFrame) needsRewrap(p *plan) bool {
	return o.legacy || o.keyID != p.active.ID || o.frame.Format != int(p.context.Format)
}

// openFrame parses and decrypts a ciphertext under the authorization decision p. It adds any policy violations to the
// audit record.
func (e *Engine) openFrame(
	ctx context.Context, c *usecase.Call, action rbac.Action, p *plan, in *DecryptRequest, r *audit.Record,
) (o decryptedFrame, err error) {
	o.frame, err = envelope.Parse(in.Ciphertext)
	if err != nil || o.frame.Stream {
		return o, errInvalidFrame
	}
	f := &o.frame
	if !p.context.KnownAs(f.Context) && !f.OriginalHybrid {
		if _, err := e.authorize(c, action, f.Context); err == nil {
			return o, contextMismatch(f.Context, p.context.Name)
		}
		return o, e.decoyDecrypt(f, in, causeContext)
	}
	if o.warnings, err = e.checkDecryptPolicies(p, f, len(in.Ciphertext), r); err != nil {
		return o, err
	}
	key, cause, err := e.keyForFrame(ctx, p, &o)
	switch {
	case err != nil:
		return o, err
	case cause != "":
		err = e.decoyDecrypt(f, in, cause)
	default:
		err = o.openWith(key, in)
	}
	if err != nil && f.Format <= 3 && !f.OriginalHybrid {
		err = e.openWithReplaced(ctx, p, &o, in, err)
	}
	return o, err
}

// openWith decrypts the frame and releases the key.
func (o *decryptedFrame) openWith(key frameKey, in *DecryptRequest) (err error) {
	if o.legacy {
		o.plaintext, err = o.frame.OpenImported(in.Dst[:0], key.bytes(), in.AssociatedData)
	} else {
		o.plaintext, err = o.frame.Open(in.Dst[:0], key.bytes(), in.AssociatedData)
	}
	key.release()
	if err != nil {
		return decryptFailed(decryptCause(err))
	}
	return nil
}

// checkDecryptPolicies evaluates the policies that apply to decrypting f. It uses the algorithm in the ciphertext
// header and runs before any key lookup, so a denial reveals nothing about keys.
func (e *Engine) checkDecryptPolicies(p *plan, f *envelope.Frame, size int, r *audit.Record) (warnings []string, err error) {
	row, ok := algs.Of(f.Algorithm, algs.ClassAEAD, algs.ClassHybrid)
	if !ok {
		return nil, nil // decryption will fail anyway
	}
	return e.checkPolicies(p, keys.Process, row, size, r)
}

func contextMismatch(got, want string) error {
	return fault.Wrap(fault.ContextMismatch, "engine.decrypt",
		"context mismatch: the ciphertext belongs to context "+got+", not "+want, causeContext)
}

// frameKey is the key that decrypts one ciphertext. Exactly one field is set.
type frameKey struct {
	cached *cachedKey[sensitive.Bytes] // a cached data key
	shared []byte                      // the KEM shared secret of this message
}

func (k *frameKey) bytes() []byte {
	if k.cached != nil {
		return k.cached.key.Reveal()
	}
	return k.shared
}

func (k *frameKey) release() {
	if k.cached != nil {
		k.cached.release()
	}
	clear(k.shared)
}

// keyForFrame returns the key that decrypts a ciphertext. The caller must release the key. If there is no usable key,
// keyForFrame returns a cause for the audit record, and the caller must fail exactly as it would with a wrong key.
func (e *Engine) keyForFrame(ctx context.Context, p *plan, o *decryptedFrame) (frameKey, fault.Cause, error) {
	f := &o.frame
	if f.OriginalHybrid { // the header has no context, so timing must not reveal keys of other contexts
		return e.legacyKey(ctx, p, p.tenant.LegacyKeyUniformTime(f.KeyID), o)
	}
	v := p.version(f.KeyID)
	if v == nil {
		if k := p.tenant.LegacyKey(f.KeyID); k != nil {
			return e.legacyKey(ctx, p, k, o)
		}
		if err := e.base.RequireReadable(); err != nil {
			return frameKey{}, "", err
		}
	}
	if cause := unusableCause(v, p, f); cause != "" {
		return frameKey{}, cause, nil
	}
	o.row, _ = algs.Lookup(f.Algorithm)
	if err := e.checkFIPS(o.row, algs.Process); err != nil {
		return frameKey{}, "", err
	}
	o.keyID, o.version = v.ID, v
	if o.row.Class != algs.ClassHybrid {
		d, err := e.dekFor(ctx, p, v)
		return frameKey{cached: d}, "", err
	}
	private, err := e.decryptionKey(ctx, v)
	if err != nil {
		return frameKey{}, "", err
	}
	defer private.release()
	shared, err := private.key.Decapsulate(f.Encapsulated)
	if err != nil {
		return frameKey{}, causeCommitment, nil
	}
	return frameKey{shared: shared}, "", nil
}

// recheckDecrypt confirms after a decryption that the subject is still authorized. It skips the check if no relevant
// write has been applied since the authorization decision p was made. Call RenewLease first.
func (e *Engine) recheckDecrypt(
	c *usecase.Call, action rbac.Action, p *plan, o *decryptedFrame, size int, r *audit.Record,
) error {
	if e.store.Epoch() == p.epoch {
		return nil
	}
	now, err := e.reauthorize(c, action, p)
	if err != nil {
		return err
	}
	if o.version != nil && !isFramed(o.version) {
		return e.recheckUnframed(now, o, size, r)
	}
	if _, err := e.checkDecryptPolicies(now, &o.frame, size, r); err != nil {
		return err
	}
	if o.legacy {
		if cause := unusableLegacyCause(now.tenant.LegacyKey(o.imported.KeyID), now); cause != "" {
			return cmp.Or(e.base.RequireReadable(), decryptFailed(cause))
		}
		return nil
	}
	if cause := unusableCause(now.version(o.frame.KeyID), now, &o.frame); cause != "" {
		e.evictKey(o.keyID)
		return decryptFailed(cause)
	}
	return nil
}

// mayProcess reports whether p's subject may use key version v on existing data, for example to decrypt or verify.
func (p *plan) mayProcess(v *keys.Version) bool {
	return v.Allows(keys.Process, p.allowCompromised) && v.Number >= p.minVersion
}

// version returns the key version with the given ID in the subject's tenant, or nil if there is none.
func (p *plan) version(id string) *keys.Version {
	if id == p.active.ID {
		return p.active
	}
	return p.tenant.Version(id)
}

// unusableCause returns the reason why key version v cannot decrypt ciphertext f in p's context, or "" if it can. The
// ciphertext header is untrusted, so it is checked against the stored version.
func unusableCause(v *keys.Version, p *plan, f *envelope.Frame) fault.Cause {
	switch {
	case v == nil || v.Context != p.context.Name || v.KeyName != "":
		return causeKey
	case !p.mayProcess(v):
		return causeKeyState
	case !canDecrypt(v, f):
		return causeAlgorithm
	default:
		return ""
	}
}

// canDecrypt reports whether key version v could have produced a ciphertext with f's format and algorithm.
func canDecrypt(v *keys.Version, f *envelope.Frame) bool {
	row, ok := algs.Of(f.Algorithm, algs.ClassAEAD, algs.ClassHybrid)
	switch {
	case !ok || row.ReadOnly || f.Format < 3 || v.TransitFormat:
		return false
	case f.Algorithm == v.Algorithm:
		return f.Format == 4 || v.Bits == row.KeyBits
	default:
		// In format 4, the algorithm is an input to the derivation of each message key, so one data key can safely
		// serve all AEAD algorithms.
		return f.Format == 4 && row.Class == algs.ClassAEAD && v.Derived() && v.Bits == keys.DEKBits
	}
}

// decoyDecrypt simulates a decryption with a wrong key and returns its error, so that timing does not reveal whether a
// key exists.
func (e *Engine) decoyDecrypt(f *envelope.Frame, in *DecryptRequest, cause fault.Cause) error {
	if key := e.decoys[f.Algorithm]; key != nil && len(f.Encapsulated) > 0 {
		if shared, err := key.Decapsulate(f.Encapsulated); err == nil {
			clear(shared)
		}
	}
	f.OpenDecoy(in.AssociatedData)
	return decryptFailed(cause)
}

// decapsulator is a KEM private key.
type decapsulator interface {
	Decapsulate(ciphertext []byte) ([]byte, error)
}

// newDecoys generates a private key for each KEM algorithm, for use by decoyDecrypt.
func newDecoys(fips algs.Policy) (map[algs.Name]decapsulator, error) {
	decoys := map[algs.Name]decapsulator{}
	for _, row := range algs.Rows() {
		if row.Class != algs.ClassHybrid || row.ReadOnly || fips.Enforced && row.Approval == algs.NotApproved {
			continue
		}
		_, private, err := kem.Generate(row.Name)
		if err != nil {
			return nil, err
		}
		if decoys[row.Name], err = kem.ParsePrivate(row.Name, private); err != nil {
			return nil, err
		}
		clear(private)
	}
	decoys[algs.ChaCha20Poly1305MLKEM768] = decoys[algs.AES256GCMMLKEM768] // both use the same KEM
	return decoys, nil
}

func decryptCause(err error) fault.Cause {
	if errors.Is(err, envelope.ErrCommitment) {
		return causeCommitment
	}
	return causeTag
}
