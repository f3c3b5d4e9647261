package encryption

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
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/material/keyuse"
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

// Encrypt encrypts a plaintext with the active key version of a context.
func (s *Service) Encrypt(ctx context.Context, c *usecase.Call, in *EncryptRequest) (EncryptResult, error) {
	return s.EncryptWith(ctx, c, native{s}, in)
}

// EncryptWith is Encrypt for any scheme.
func (s *Service) EncryptWith(ctx context.Context, c *usecase.Call, scheme Scheme, in *EncryptRequest) (EncryptResult, error) {
	r := c.Begin(rbac.Encrypt)
	r.Context, r.In = in.Context, len(in.Plaintext)
	var out EncryptResult
	err := s.base.RetryIfChanged(ctx, c, &r, func() (err error) {
		out, err = s.encrypt(ctx, c, scheme, rbac.Encrypt, in, &r)
		return err
	})
	if in.Input != nil && !scheme.KeepsInput(err) {
		in.Input.Wipe()
	}
	if err := s.base.Finish(c, &r, err); err != nil {
		return EncryptResult{}, err
	}
	return out, nil
}

// encrypt encrypts one message for an action and fills in the audit record.
func (s *Service) encrypt(
	ctx context.Context, c *usecase.Call, scheme Scheme, action rbac.Action, in *EncryptRequest, r *audit.Record,
) (EncryptResult, error) {
	for restart := range keyuse.MaxRestarts {
		w, err := s.encryptMessage(ctx, c, scheme, action, in, restart == 0, r)
		if errors.Is(err, ErrSuperseded) {
			continue
		}
		if err != nil {
			return EncryptResult{}, err
		}
		if err := s.base.RenewLease(ctx, c, w.plan.Strict()); err != nil {
			return EncryptResult{}, err
		}
		again, err := s.keyUse.RecheckEncrypt(c, action, w.plan, w.row, scheme, len(in.Plaintext), r)
		if err != nil {
			return EncryptResult{}, err
		}
		if again {
			continue
		}
		return s.encryptResult(&w, r), nil
	}
	return EncryptResult{}, keyuse.ErrKeyChanging
}

// encryptedMessage is the result of encryptMessage. It must not be returned to the client until recheckProtect has
// confirmed that the permission still holds.
type encryptedMessage struct {
	plan     *keyuse.Plan
	version  *keys.Version
	row      algs.Row
	frame    []byte
	format   int
	warnings []string
}

// encryptMessage authorizes the call, checks limits and policies, and encrypts. It returns ErrSuperseded if the key
// version is no longer active. If the "spend" argument is true, the message counts against the context's rate limit.
// Callers pass true only on the first attempt, so that a retry is not counted again.
func (s *Service) encryptMessage(
	ctx context.Context, c *usecase.Call, scheme Scheme, action rbac.Action, in *EncryptRequest, spend bool, r *audit.Record,
) (w encryptedMessage, err error) {
	p, err := authorizeData(scheme, c, action, in.Context, r)
	if err != nil {
		return w, err
	}
	if spend {
		if err := s.base.ChargeContext(c, p.Context.Name, 1); err != nil {
			return w, err
		}
	}
	chosen, err := scheme.Suite(p, in.Algorithm, in.Usage)
	if err != nil {
		return w, err
	}
	policyWarnings, err := s.keyUse.CheckPolicies(p, keys.Protect, chosen.Row, len(in.Plaintext), r)
	if err != nil {
		return w, err
	}
	ctx = p.WithCaller(ctx, c)
	m, err := s.newEncrypter(ctx, p, chosen.Row, scheme)
	if err != nil {
		return w, err
	}
	frame, err := scheme.Encrypt(ctx, m, in.Dst[:0], in.Plaintext, in.AssociatedData)
	m.release()
	return encryptedMessage{p, m.Version, chosen.Row, frame, m.params.Format, usecase.MergeWarnings(chosen.Warnings, policyWarnings)}, err
}

// encryptResult counts the use of the key version, fills in the audit record and builds the response.
func (s *Service) encryptResult(w *encryptedMessage, r *audit.Record) EncryptResult {
	v := w.version
	s.keyUse.CountUses(w.plan, v, 1)
	r.KeyID, r.Algorithm, r.Format, r.Out = v.ID, string(w.row.Name), w.format, len(w.frame)
	return EncryptResult{
		Ciphertext: w.frame, Algorithm: string(w.row.Name), KeyID: v.ID, Version: v.Number, Format: w.format,
		Warnings: w.warnings,
	}
}

// Encrypter encrypts messages with one key version. The caller must call release.
type Encrypter struct {
	service *Service
	Plan    *keyuse.Plan
	Version *keys.Version
	params  envelope.Params
	Row     algs.Row
	DEK     *keyring.CachedKey[sensitive.Bytes] // nil for a key pair or a named key
	shared  *envelope.Messages                  // set by shareMessageKey for format 4
	GCM     cipher.AEAD                         // set by shareMessageKey for the transit format
}

// newEncrypter returns an encrypter for the selected key version.
func (s *Service) newEncrypter(ctx context.Context, p *keyuse.Plan, row algs.Row, choice keyuse.VersionSelector) (Encrypter, error) {
	v, err := choice.Version(p)
	if err != nil {
		return Encrypter{}, err
	}
	m := Encrypter{service: s, Plan: p, Version: v, Row: row, params: envelope.Params{
		Format: p.FormatOf(v), Context: v.Context, KeyID: v.ID, Algorithm: row.Name,
	}}
	if row.Class != algs.ClassHybrid && p.NamedKey == nil {
		m.DEK, err = s.keyUse.DEKFor(ctx, p, v)
	}
	return m, err
}

// shareMessageKey makes subsequent messages share one message key, instead of deriving a key for each message. The
// transit format has no message keys, so its messages share only the key setup. The messages must belong to one request,
// because an observer can tell that their ciphertexts share a key.
func (m *Encrypter) shareMessageKey() (err error) {
	switch {
	case m.DEK == nil:
	case m.Version.TransitFormat:
		m.GCM, err = m.Plan.TransitFormat(m.Version).SharedCipher(m.DEK.Key.Reveal())
	case m.params.Format == 4 && envelope.HasMessageKeys(m.Row.Name):
		m.shared, err = envelope.NewMessages(m.params, m.DEK.Key.Reveal())
	}
	return err
}

func (m *Encrypter) release() {
	if m.DEK != nil {
		m.DEK.Release()
	}
}

// Encrypt appends a ciphertext in a native format to dst. It returns ErrSuperseded if the key version is no
// longer active.
func (m *Encrypter) Encrypt(ctx context.Context, dst, plaintext, associated []byte) ([]byte, error) {
	if err := keyuse.CheckPlaintextSize(m.Row, uint64(len(plaintext))); err != nil {
		return nil, err
	}
	if m.params.Format == 3 {
		if err := m.service.SpendMessage(ctx, m.Version); err != nil {
			return nil, err
		}
	}
	if m.shared != nil {
		return m.shared.Seal(dst, plaintext, associated), nil
	}
	if m.DEK != nil {
		return WrapEncryptError(envelope.Seal(dst, m.params, m.DEK.Key.Reveal(), plaintext, associated))
	}
	encapsulated, shared, err := kem.Encapsulate(m.Row.Name, m.Version.Public)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "engine.encrypt", "", err)
	}
	defer clear(shared)
	params := m.params
	params.Encapsulated = encapsulated
	return WrapEncryptError(envelope.Seal(dst, params, shared, plaintext, associated))
}

// WrapEncryptError returns input errors unchanged and wraps all others as fault.Internal.
func WrapEncryptError(frame []byte, err error) ([]byte, error) {
	if err != nil && fault.Of(err) == fault.Internal {
		return nil, fault.Wrap(fault.Internal, "engine.encrypt", "", err)
	}
	return frame, err
}
