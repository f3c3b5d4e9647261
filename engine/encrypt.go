package engine

import (
	"context"
	"crypto/cipher"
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

// EncryptRequest describes a plaintext to encrypt in a context of the subject's tenant.
type EncryptRequest struct {
	Context        string
	Plaintext      []byte
	AssociatedData []byte
	Algorithm      string // empty for the context's default algorithm
	Usage          string // empty, or one of Usages
	Dst            []byte // the ciphertext is appended to Dst[:0]; may be nil
	// Input, if not nil, owns Plaintext and AssociatedData. Encrypt wipes it before it writes the audit record.
	Input Wiper
}

// Wiper zeroizes and releases the buffers of a request. An operation calls it as soon as it has finished reading them,
// so that requests that wait for an audit sync hold only their results in memory.
type Wiper interface{ Wipe() }

// EncryptResult holds a complete ciphertext, including its header, in the format defined by package envelope.
type EncryptResult struct {
	Ciphertext []byte
	Algorithm  string
	KeyID      string
	Version    uint32
	Format     int
	Warnings   []string
}

// maxRestarts is the maximum number of attempts for one operation. An operation is retried if its key is rotated while
// it runs.
const maxRestarts = 3

// Encrypt encrypts a plaintext with the active key version of a context.
func (e *Engine) Encrypt(ctx context.Context, c *usecase.Call, in *EncryptRequest) (EncryptResult, error) {
	return e.EncryptWith(ctx, c, native{e}, in)
}

// EncryptWith is Encrypt for any scheme.
func (e *Engine) EncryptWith(ctx context.Context, c *usecase.Call, scheme Scheme, in *EncryptRequest) (EncryptResult, error) {
	r := c.Begin(rbac.Encrypt)
	r.Context, r.In = in.Context, len(in.Plaintext)
	var out EncryptResult
	err := e.base.RetryIfChanged(ctx, c, &r, func() (err error) {
		out, err = e.encrypt(ctx, c, scheme, rbac.Encrypt, in, &r)
		return err
	})
	if in.Input != nil {
		in.Input.Wipe()
	}
	if err := e.base.Finish(c, &r, err); err != nil {
		return EncryptResult{}, err
	}
	return out, nil
}

var errKeyChanging = fault.New(fault.Unavailable, "engine.encrypt", "the key was rotated repeatedly during the request; retry")

// encrypt encrypts one message for an action and fills in the audit record.
func (e *Engine) encrypt(
	ctx context.Context, c *usecase.Call, scheme Scheme, action rbac.Action, in *EncryptRequest, r *audit.Record,
) (EncryptResult, error) {
	for restart := range maxRestarts {
		w, err := e.encryptMessage(ctx, c, scheme, action, in, restart == 0, r)
		if errors.Is(err, errSuperseded) {
			continue
		}
		if err != nil {
			return EncryptResult{}, err
		}
		if err := e.base.RenewLease(ctx, c, w.plan.strict()); err != nil {
			return EncryptResult{}, err
		}
		again, err := e.recheckEncrypt(c, action, w.plan, w.row, scheme, len(in.Plaintext), r)
		if err != nil {
			return EncryptResult{}, err
		}
		if again {
			continue
		}
		return e.encryptResult(&w, r), nil
	}
	return EncryptResult{}, errKeyChanging
}

// encryptedMessage is the result of encryptMessage. It must not be returned to the client until recheckProtect has
// confirmed that the permission still holds.
type encryptedMessage struct {
	plan     *plan
	version  *keys.Version
	row      algs.Row
	frame    []byte
	format   int
	warnings []string
}

// encryptMessage authorizes the call, checks limits and policies, and encrypts. It returns errSuperseded if the key
// version is no longer active. If the "spend" argument is true, the message counts against the context's rate limit.
// Callers pass true only on the first attempt, so that a retry is not counted again.
func (e *Engine) encryptMessage(
	ctx context.Context, c *usecase.Call, scheme Scheme, action rbac.Action, in *EncryptRequest, spend bool, r *audit.Record,
) (w encryptedMessage, err error) {
	p, err := authorizeData(scheme, c, action, in.Context, r)
	if err != nil {
		return w, err
	}
	if spend {
		if err := e.base.ChargeContext(c, p.context.Name, 1); err != nil {
			return w, err
		}
	}
	chosen, err := scheme.Suite(p, in.Algorithm, in.Usage)
	if err != nil {
		return w, err
	}
	policyWarnings, err := e.checkPolicies(p, keys.Protect, chosen.row, len(in.Plaintext), r)
	if err != nil {
		return w, err
	}
	ctx = p.withCaller(ctx, c)
	m, err := e.newEncrypter(ctx, p, chosen.row, scheme)
	if err != nil {
		return w, err
	}
	frame, err := scheme.Encrypt(ctx, m, in.Dst[:0], in.Plaintext, in.AssociatedData)
	m.release()
	return encryptedMessage{p, m.v, chosen.row, frame, m.params.Format, mergeWarnings(chosen.warnings, policyWarnings)}, err
}

// encryptResult counts the use of the key version, fills in the audit record and builds the response.
func (e *Engine) encryptResult(w *encryptedMessage, r *audit.Record) EncryptResult {
	v := w.version
	e.countUses(w.plan, v, 1)
	r.KeyID, r.Algorithm, r.Format, r.Out = v.ID, string(w.row.Name), w.format, len(w.frame)
	return EncryptResult{
		Ciphertext: w.frame, Algorithm: string(w.row.Name), KeyID: v.ID, Version: v.Number, Format: w.format,
		Warnings: w.warnings,
	}
}

// errTransitOnly keeps the key of a transit ciphertext from being used in another format.
var errTransitOnly = algorithmDisallowed("this context uses the transit format, which only the Vault-compatible API " +
	"supports; use that API, or switch the context to format 4")

// requireProtect returns an error unless the version may protect new data in a native format.
func requireProtect(v *keys.Version) error {
	if v.TransitFormat {
		return errTransitOnly
	}
	return requireActive(v)
}

// requireActive returns fault.KeyState unless the version's state allows it to protect new data.
func requireActive(v *keys.Version) error {
	if v.Allows(keys.Protect, false) {
		return nil
	}
	return fault.New(fault.KeyState, "engine.encrypt", "the key version cannot protect new data because its state is "+v.State.String())
}

// recheckProtect confirms after encrypting or signing that the subject is still authorized. It reports whether the
// operation must restart because its key version is no longer active. It skips the check if no write has changed
// permissions or keys since the authorization decision p was made. Call RenewLease first.
func (e *Engine) recheckProtect(
	c *usecase.Call, action rbac.Action, p *plan, row algs.Row, size int, r *audit.Record,
) (bool, error) {
	if e.store.Epoch() == p.epoch {
		return false, nil
	}
	now, err := e.reauthorize(c, action, p)
	if err != nil {
		return false, err
	}
	if _, err := e.checkPolicies(now, keys.Protect, row, size, r); err != nil {
		return false, err
	}
	return now.active.ID != p.active.ID || !now.active.Allows(keys.Protect, false), nil
}

// recheckEncrypt is like recheckProtect, and also confirms that the request may still use a key version that it selected.
func (e *Engine) recheckEncrypt(
	c *usecase.Call, action rbac.Action, p *plan, row algs.Row, choice versionSelector, size int, r *audit.Record,
) (again bool, err error) {
	again, err = e.recheckProtect(c, action, p, row, size, r)
	if _, selectable := choice.Requested(); again || err != nil || !selectable || e.store.Epoch() == p.epoch {
		return again, err
	}
	now, err := e.reauthorize(c, action, p)
	if err == nil {
		_, err = choice.Version(now)
	}
	return false, err
}

// reauthorize repeats the authorization that produced p against the current state.
func (e *Engine) reauthorize(c *usecase.Call, action rbac.Action, p *plan) (*plan, error) {
	if p.namedKey != nil {
		return e.authorizeKey(c, p.key.action, p.namedKey.Name) // see rbac.Action.OnNamedKey
	}
	return e.authorize(c, action, p.context.Name)
}

// encrypter encrypts messages with one key version. The caller must call release.
type encrypter struct {
	engine *Engine
	plan   *plan
	v      *keys.Version
	params envelope.Params
	row    algs.Row
	dek    *cachedKey[sensitive.Bytes] // nil for a key pair or a named key
	shared *envelope.Messages          // set by shareMessageKey for format 4
	gcm    cipher.AEAD                 // set by shareMessageKey for the transit format
}

// newEncrypter returns an encrypter for the selected key version.
func (e *Engine) newEncrypter(ctx context.Context, p *plan, row algs.Row, choice versionSelector) (encrypter, error) {
	v, err := choice.Version(p)
	if err != nil {
		return encrypter{}, err
	}
	m := encrypter{engine: e, plan: p, v: v, row: row, params: envelope.Params{
		Format: p.formatOf(v), Context: v.Context, KeyID: v.ID, Algorithm: row.Name,
	}}
	if row.Class != algs.ClassHybrid && p.namedKey == nil {
		m.dek, err = e.dekFor(ctx, p, v)
	}
	return m, err
}

// shareMessageKey makes subsequent messages share one message key, instead of deriving a key for each message. The
// transit format has no message keys, so its messages share only the key setup. The messages must belong to one request,
// because an observer can tell that their ciphertexts share a key.
func (m *encrypter) shareMessageKey() (err error) {
	switch {
	case m.dek == nil:
	case m.v.TransitFormat:
		m.gcm, err = m.plan.transitFormat(m.v).SharedCipher(m.dek.key.Reveal())
	case m.params.Format == 4 && envelope.HasMessageKeys(m.row.Name):
		m.shared, err = envelope.NewMessages(m.params, m.dek.key.Reveal())
	}
	return err
}

func (m *encrypter) release() {
	if m.dek != nil {
		m.dek.release()
	}
}

// encrypt appends a ciphertext in a native format to dst. It returns errSuperseded if the key version is no
// longer active.
func (m *encrypter) encrypt(ctx context.Context, dst, plaintext, associated []byte) ([]byte, error) {
	if err := checkPlaintextSize(m.row, uint64(len(plaintext))); err != nil {
		return nil, err
	}
	if m.params.Format == 3 {
		if err := m.engine.spendMessage(ctx, m.v); err != nil {
			return nil, err
		}
	}
	if m.shared != nil {
		return m.shared.Seal(dst, plaintext, associated), nil
	}
	if m.dek != nil {
		return wrapEncryptError(envelope.Seal(dst, m.params, m.dek.key.Reveal(), plaintext, associated))
	}
	encapsulated, shared, err := kem.Encapsulate(m.row.Name, m.v.Public)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "engine.encrypt", "", err)
	}
	defer clear(shared)
	params := m.params
	params.Encapsulated = encapsulated
	return wrapEncryptError(envelope.Seal(dst, params, shared, plaintext, associated))
}

// wrapEncryptError returns input errors unchanged and wraps all others as fault.Internal.
func wrapEncryptError(frame []byte, err error) ([]byte, error) {
	if err != nil && fault.Of(err) == fault.Internal {
		return nil, fault.Wrap(fault.Internal, "engine.encrypt", "", err)
	}
	return frame, err
}
