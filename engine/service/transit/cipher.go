package transit

import (
	"cmp"
	"context"
	"errors"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/format/transitcipher"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/usecase"
)

// message is the encryption.Scheme of a transit request, and holds the parameters of one message. The record of the key
// version determines the body of a ciphertext: the transit format, the output of a named key, or a native frame.
type message struct {
	requestedVersion

	service *Service
	context []byte // derivation context; unrelated to the appliance's contexts
	source  uint32 // key version that the ciphertext names; 0 if its text form is invalid
}

func (s *Service) newMessage(in *Request) *message {
	return &message{requestedVersion: requestedVersion(in.Version), service: s, context: in.Context}
}

// parse returns the body of a ciphertext in text form and sets t.source. An invalid text fails later, like any other
// ciphertext, so that the call is still authorized and audited.
func (t *message) parse(text []byte) (body []byte) {
	t.source, body, _ = transitcipher.Standard.Parse(text)
	return body
}

func (t *message) Authorize(c *usecase.Call, action rbac.Action, name string) (*keyuse.Plan, error) {
	return t.service.authorizeTransit(c, action, name)
}

func (t *message) VersionOf([]byte) keyuse.VersionChoice {
	return keyuse.VersionChoice{Number: t.source}
}

// KeepsInput lets the caller create a missing key and retry.
func (*message) KeepsInput(err error) bool { return errors.Is(err, ErrNoKey) }

// namedKeyCipher returns the algorithm with which p's named key encrypts or decrypts.
func (s *Service) namedKeyCipher(p *keyuse.Plan, use algs.Use) (algs.Row, error) {
	name := p.TransitKey().EncryptionAlgorithm()
	if name == "" {
		return algs.Row{}, unsupportedByKey(p, "encryption", "use a symmetric key, or an RSA transit key")
	}
	return s.keyUse.KeyAlgorithm(p.NamedKey, name, use)
}

// Suite ignores its options, because a transit request cannot select an algorithm.
func (t *message) Suite(p *keyuse.Plan, _, _ string) (keyuse.Suite, error) {
	e := t.service
	switch {
	case p.NamedKey != nil:
		row, err := e.namedKeyCipher(p, algs.Protect)
		return keyuse.Suite{Row: row, Warnings: e.fips.Warnings(row)}, err
	case p.TransitKey().Properties().Convergent:
		warnings := usecase.MergeWarnings(p.DefaultSuite.Warnings, e.fips.Warnings(algs.Convergent))
		return keyuse.Suite{Row: p.DefaultSuite.Row, Warnings: warnings}, cmp.Or(p.DefaultSuiteErr, e.fips.Check(algs.Convergent, algs.Protect))
	default:
		return p.DefaultSuite, p.DefaultSuiteErr
	}
}

var errEncryptForbiddenFormat = keyref.AlgorithmDisallowed("the tenant forbids the transit format for new ciphertexts; rotate " +
	"the key to switch it to format 4, or use another key if this one is derived")

var errOAEPAssociatedData = fault.BadField("associated_data", "is not supported by RSA keys")

func (t *message) Encrypt(ctx context.Context, m encryption.Encrypter, dst, plaintext, associated []byte) ([]byte, error) {
	if keyref.IsFramed(m.Version) {
		return m.Encrypt(ctx, dst, plaintext, associated)
	}
	if err := keyuse.CheckPlaintextSize(m.Row, uint64(len(plaintext))); err != nil {
		return nil, err
	}
	if !m.Version.TransitFormat {
		if keyref.OAEPOf[m.Version.Algorithm] != "" && len(associated) != 0 {
			return nil, errOAEPAssociatedData
		}
		body, err := t.service.keyOps.EncryptWithVersion(ctx, m.Version, m.Row, &keyops.KeyEncryptRequest{Plaintext: plaintext, AssociatedData: associated})
		return append(dst, body...), err
	}
	if err := t.service.spendTransitMessage(ctx, m.Plan, m.Version); err != nil {
		return nil, err
	}

	key := encryption.TransitKey{Version: m.Version, Params: m.Plan.TransitFormat(m.Version), DEK: m.DEK.Key.Reveal(), Context: t.context}
	ciphertext, err := m.SealTransit(dst, key, plaintext, associated)
	if err == nil && t.isLookup(m.Plan) {
		t.service.keyUse.NoteLookup(ctx, m.Plan, m.Version, false)
	}
	return encryption.WrapEncryptError(ciphertext, err)
}

func (t *message) Decrypt(
	ctx context.Context, c *usecase.Call, action rbac.Action, p *keyuse.Plan, in encryption.DecryptRequest, unmet string,
) (o encryption.DecryptedFrame, _ string, err error) {
	r := audit.Record{Policies: unmet}
	o, err = t.service.openTransit(ctx, c, action, p, &decryption{in, t.context, t.source}, &r)
	return o, r.Policies, err
}

// decryption is a ciphertext with the parameters of its message.
type decryption struct {
	encryption.DecryptRequest

	context []byte
	source  uint32
}

// openTransit is like OpenFrame for a transit request. Any grant allows reading a key's version numbers, so the time
// that a failure takes need not hide whether the version exists.
func (s *Service) openTransit(
	ctx context.Context, c *usecase.Call, action rbac.Action, p *keyuse.Plan, in *decryption, r *audit.Record,
) (o encryption.DecryptedFrame, err error) {
	if p.NamedKey != nil {
		if o.Row, err = s.namedKeyCipher(p, algs.Process); err != nil {
			return o, err
		}
	}
	row := o.Row
	if o, err = s.openWithOwnKey(ctx, c, action, p, row, in, r); err == nil || in.source == 0 {
		return o, err
	}
	for _, v := range p.OtherVersions(in.source) {
		other, otherErr := s.openTransitVersion(ctx, c, action, p, v, row, in, r)
		if !errors.Is(otherErr, fault.DecryptFailed) {
			return other, otherErr
		}

		onlyOtherBlocked := fault.KeyOf(otherErr) != "" && fault.KeyOf(err) == ""
		if onlyOtherBlocked && errors.Is(err, fault.DecryptFailed) {
			err = otherErr
		}
	}
	return o, attributeToDeleted(p, in, err)
}

// attributeToDeleted has a failed decryption name the version of a deleted key that had the name, if the ciphertext may
// belong to it.
func attributeToDeleted(p *keyuse.Plan, in *decryption, err error) error {
	failure, ok := errors.AsType[*fault.Error](err)
	if !ok || failure.Kind != fault.DecryptFailed || failure.KeyID != "" {
		return err
	}

	deleted := p.DeletedVersion(keyuse.VersionChoice{Number: in.source})
	if deleted == nil {
		return err
	}
	if f, parseErr := envelope.Parse(in.Ciphertext); parseErr == nil { // its header is exact
		deleted = p.DeletedVersion(keyuse.VersionChoice{KeyID: f.KeyID})
	}

	if deleted == nil {
		return err
	}
	return failure.ForKey(deleted.ID)
}

// openWithOwnKey is openTransit without the other versions that a restore has kept under the ciphertext's number.
func (s *Service) openWithOwnKey(
	ctx context.Context, c *usecase.Call, action rbac.Action, p *keyuse.Plan, row algs.Row, in *decryption,
	r *audit.Record,
) (o encryption.DecryptedFrame, err error) {
	if o.Row = row; p.NamedKey == nil {
		if err := p.TransitFormat(p.Active).CheckContext(in.context); err != nil {
			return o, err
		}
	}
	if in.source == 0 {
		return o, encryption.ErrInvalidFrame
	}
	v, err := p.NumberedVersion(in.source)
	if err != nil {
		return o, cmp.Or(s.base.RequireReadable(), encryption.DecryptFailed(encryption.CauseKey))
	}
	return s.openTransitVersion(ctx, c, action, p, v, row, in, r)
}

// openTransitVersion decrypts a transit ciphertext with one key version. For a named key, row is its cipher.
func (s *Service) openTransitVersion(
	ctx context.Context, c *usecase.Call, action rbac.Action, p *keyuse.Plan, v *keys.Version, row algs.Row, in *decryption,
	r *audit.Record,
) (o encryption.DecryptedFrame, err error) {
	o.Row = row
	switch {
	case !p.MayProcess(v):
		return o, encryption.VersionBlocked(v.ID)
	case keyref.IsFramed(v):
		if f, err := envelope.Parse(in.Ciphertext); err != nil || f.KeyID != v.ID || !p.Context.KnownAs(f.Context) || f.OriginalHybrid {
			return o, encryption.ErrInvalidFrame
		}
		return s.encryption.OpenFrame(ctx, c, action, p, &in.DecryptRequest, r)
	case v.TransitFormat:
		o.Row, _ = algs.Lookup(v.Algorithm)
		if err := s.fips.Check(o.Row, algs.Process); err != nil {
			return o, err
		}
	}
	if o.Warnings, err = s.keyUse.CheckItemPolicies(in.PolicyMemo(), p, keys.Process, o.Row, len(in.Ciphertext), r); err != nil {
		return o, err
	}
	o.KeyID, o.Version, o.Frame.Format = v.ID, v, p.FormatOf(v)
	o.Plaintext, err = s.decryptUnframed(ctx, c, p, &o, in)
	return o, err
}

// decryptUnframed decrypts a ciphertext of a named key or in the transit format.
func (s *Service) decryptUnframed(ctx context.Context, c *usecase.Call, p *keyuse.Plan, o *encryption.DecryptedFrame, in *decryption) ([]byte, error) {
	if o.Version.TransitFormat {
		key, err := s.keyUse.DEKFor(ctx, p, o.Version)
		if err != nil {
			return nil, err
		}
		defer key.Release()

		plaintext, err := in.OpenTransit(encryption.TransitKey{
			Version: o.Version, Params: p.TransitFormat(o.Version), DEK: key.Key.Reveal(), Context: in.context,
		})
		if err != nil {
			return nil, encryption.DecryptFailed(encryption.CauseTag)
		}
		return plaintext, nil
	}
	plaintext, err := s.keyOps.DecryptWithVersion(p.WithCaller(ctx, c), o.Version, o.Row,
		&keyops.KeyDecryptRequest{Ciphertext: in.Ciphertext, AssociatedData: in.AssociatedData})
	defer clear(plaintext)
	switch {
	case errors.Is(err, fault.DecryptFailed):
		return nil, encryption.DecryptFailed(encryption.CauseTag)
	case err != nil:
		return nil, err
	}
	return append(in.Dst[:0], plaintext...), nil
}
