package engine

import (
	"cmp"
	"context"
	"errors"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/format/transit"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// message is the encryption.Scheme of a transit request, and holds the parameters of one message. The record of the key
// version determines the body of a ciphertext: the transit format, the output of a named key, or a native frame.
type message struct {
	requestedVersion

	engine  *Engine
	context []byte // derivation context; unrelated to the appliance's contexts
	source  uint32 // key version that the ciphertext names; 0 if its text form is invalid
	input   Wiper  // may be nil
	missing bool   // the latest authorization found no key
}

func (e *Engine) newMessage(in *TransitRequest) *message {
	return &message{requestedVersion: requestedVersion(in.Version), engine: e, context: in.Context, input: in.Input}
}

// parse returns the body of a ciphertext in text form and sets t.source. An invalid text fails later, like any other
// ciphertext, so that the call is still authorized and audited.
func (t *message) parse(text []byte) (body []byte) {
	t.source, body, _ = transit.Standard.Parse(text)
	return body
}

// Wipe keeps the input if the key is missing, because the caller may create the key and retry.
func (t *message) Wipe() {
	if t.input != nil && !t.missing {
		t.input.Wipe()
	}
}

func (t *message) Authorize(c *usecase.Call, action rbac.Action, name string) (*plan, error) {
	p, err := t.engine.authorizeTransit(c, action, name)
	t.missing = errors.Is(err, ErrNoTransitKey)
	return p, err
}

// isFramed reports whether the version's ciphertexts are in a native format, which has a header.
func isFramed(v *keys.Version) bool { return !v.TransitFormat && v.KeyName == "" }

// formatOf returns the format of new ciphertexts under v, or 0 for a named key.
func (p *plan) formatOf(v *keys.Version) int {
	switch {
	case v.TransitFormat:
		return entity.FormatTransit
	case p.namedKey != nil:
		return 0
	default:
		return int(p.context.Format)
	}
}

// transitFormat returns the parameters of v's ciphertexts in the transit format.
func (p *plan) transitFormat(v *keys.Version) transit.Params {
	t := p.transitKey().Properties()
	return transit.Params{Algorithm: v.Algorithm, Derived: t.Derived, Convergent: t.Convergent}
}

// oaepOf maps the algorithms of transit RSA keys to RSA-OAEP with the same modulus size.
var oaepOf = map[algs.Name]algs.Name{
	algs.RSA2048: algs.RSAOAEP2048, algs.RSA3072: algs.RSAOAEP3072, algs.RSA4096: algs.RSAOAEP4096,
}

// encryptionAlgorithm returns the algorithm with which the key encrypts, or "" if it cannot. A key pair should have
// only one purpose (SP 800-57 part 1, section 5.2), so an RSA signing key also encrypts only if it is a transit key,
// whose clients expect both.
func (k TransitKey) encryptionAlgorithm() algs.Name {
	if k.NamedKey == nil || k.NamedKey.Purpose == keys.PurposeEncrypt {
		return k.Algorithm()
	}
	if k.Properties().Type != "" {
		return oaepOf[k.Algorithm()]
	}
	return ""
}

// namedKeyCipher returns the algorithm with which p's named key encrypts or decrypts.
func (e *Engine) namedKeyCipher(p *plan, use algs.Use) (algs.Row, error) {
	name := p.transitKey().encryptionAlgorithm()
	if name == "" {
		return algs.Row{}, unsupportedByKey(p, "encryption", "use a symmetric key, or an RSA transit key")
	}
	return e.keyAlgorithm(p.namedKey, name, use)
}

// withCaller charges the HSM calls of a named key to the caller's quota. A context's cached key needs no such calls.
func (p *plan) withCaller(ctx context.Context, c *usecase.Call) context.Context {
	if p.namedKey == nil {
		return ctx
	}
	return quota.WithCaller(ctx, c.Caller())
}

// Suite ignores its options, because a transit request cannot select an algorithm.
func (t *message) Suite(p *plan, _, _ string) (suite, error) {
	e := t.engine
	switch {
	case p.namedKey != nil:
		row, err := e.namedKeyCipher(p, algs.Protect)
		return suite{row: row, warnings: e.fipsWarnings(row)}, err
	case p.transitKey().Properties().Convergent:
		warnings := mergeWarnings(p.defaultSuite.warnings, e.fipsWarnings(algs.Convergent))
		return suite{row: p.defaultSuite.row, warnings: warnings}, cmp.Or(p.defaultSuiteErr, e.checkFIPS(algs.Convergent, algs.Protect))
	default:
		return p.defaultSuite, p.defaultSuiteErr
	}
}

var errEncryptForbiddenFormat = algorithmDisallowed("the tenant forbids the transit format for new ciphertexts; rotate " +
	"the key to switch it to format 4, or use another key if this one is derived")

var errOAEPAssociatedData = fault.BadField("associated_data", "is not supported by RSA keys")

func (t *message) Encrypt(ctx context.Context, m encrypter, dst, plaintext, associated []byte) ([]byte, error) {
	if isFramed(m.v) {
		return m.encrypt(ctx, dst, plaintext, associated)
	}
	if err := checkPlaintextSize(m.row, uint64(len(plaintext))); err != nil {
		return nil, err
	}
	if !m.v.TransitFormat {
		if oaepOf[m.v.Algorithm] != "" && len(associated) != 0 {
			return nil, errOAEPAssociatedData
		}
		body, err := t.engine.keyEncrypt(ctx, m.v, m.row, &KeyEncryptRequest{Plaintext: plaintext, AssociatedData: associated})
		return append(dst, body...), err
	}
	if err := t.engine.spendTransitMessage(ctx, m.plan, m.v); err != nil {
		return nil, err
	}
	if m.gcm != nil {
		return m.gcm.Seal(dst, nil, plaintext, associated), nil //nolint:gosec // G407: the AEAD generates a random nonce
	}
	return wrapEncryptError(m.plan.transitFormat(m.v).Seal(dst, m.dek.key.Reveal(), t.context, plaintext, associated))
}

func (t *message) Decrypt(
	ctx context.Context, c *usecase.Call, action rbac.Action, p *plan, in DecryptRequest, unmet string,
) (o decryptedFrame, _ string, err error) {
	r := audit.Record{Policies: unmet}
	o, err = t.engine.openTransit(ctx, c, action, p, &decryption{in, t.context, t.source}, &r)
	return o, r.Policies, err
}

// decryption is a ciphertext with the parameters of its message.
type decryption struct {
	DecryptRequest

	context []byte
	source  uint32
}

// openTransit is like openFrame for a transit request. Any grant allows reading a key's version numbers, so the time
// that a failure takes need not hide whether the version exists.
func (e *Engine) openTransit(
	ctx context.Context, c *usecase.Call, action rbac.Action, p *plan, in *decryption, r *audit.Record,
) (o decryptedFrame, err error) {
	if p.namedKey != nil {
		o.row, err = e.namedKeyCipher(p, algs.Process)
	} else {
		err = p.transitFormat(p.active).CheckContext(in.context)
	}
	if err != nil {
		return o, err
	}
	if in.source == 0 {
		return o, errInvalidFrame
	}
	v, err := p.numberedVersion(in.source)
	if err != nil {
		return o, cmp.Or(e.base.RequireReadable(), decryptFailed(causeKey))
	}
	row := o.row
	if o, err = e.openTransitVersion(ctx, c, action, p, v, row, in, r); !errors.Is(err, fault.DecryptFailed) {
		return o, err
	}
	// If the cluster lost a version and reused its number, a restore keeps both, and either may be the right one.
	for other := range p.tenant.VersionsBelow(v.Context, v.KeyName, v.Number+1) {
		if other.Number != v.Number {
			break
		}
		if other.ID == v.ID {
			continue
		}
		if o, err := e.openTransitVersion(ctx, c, action, p, other, row, in, r); !errors.Is(err, fault.DecryptFailed) {
			return o, err
		}
	}
	return o, err
}

// openTransitVersion decrypts a transit ciphertext with one key version. For a named key, row is its cipher.
func (e *Engine) openTransitVersion(
	ctx context.Context, c *usecase.Call, action rbac.Action, p *plan, v *keys.Version, row algs.Row, in *decryption,
	r *audit.Record,
) (o decryptedFrame, err error) {
	o.row = row
	switch {
	case !p.mayProcess(v):
		return o, decryptFailed(causeKeyState)
	case isFramed(v):
		if f, err := envelope.Parse(in.Ciphertext); err != nil || f.KeyID != v.ID || !p.context.KnownAs(f.Context) || f.OriginalHybrid {
			return o, errInvalidFrame
		}
		return e.openFrame(ctx, c, action, p, &in.DecryptRequest, r)
	case v.TransitFormat:
		o.row, _ = algs.Lookup(v.Algorithm)
		if err := e.checkFIPS(o.row, algs.Process); err != nil {
			return o, err
		}
	}
	if o.warnings, err = e.checkPolicies(p, keys.Process, o.row, len(in.Ciphertext), r); err != nil {
		return o, err
	}
	o.keyID, o.version, o.frame.Format = v.ID, v, p.formatOf(v)
	o.plaintext, err = e.decryptUnframed(ctx, c, p, &o, in)
	return o, err
}

// decryptUnframed decrypts a ciphertext of a named key or in the transit format.
func (e *Engine) decryptUnframed(ctx context.Context, c *usecase.Call, p *plan, o *decryptedFrame, in *decryption) ([]byte, error) {
	if o.version.TransitFormat {
		key, err := e.dekFor(ctx, p, o.version)
		if err != nil {
			return nil, err
		}
		defer key.release()
		plaintext, err := p.transitFormat(o.version).Open(in.Dst[:0], key.key.Reveal(), in.context, in.Ciphertext, in.AssociatedData)
		if err != nil {
			return nil, decryptFailed(causeTag)
		}
		return plaintext, nil
	}
	plaintext, err := e.keyDecrypt(p.withCaller(ctx, c), o.version, o.row,
		&KeyDecryptRequest{Ciphertext: in.Ciphertext, AssociatedData: in.AssociatedData})
	defer clear(plaintext)
	switch {
	case errors.Is(err, fault.DecryptFailed):
		return nil, decryptFailed(causeTag)
	case err != nil:
		return nil, err
	}
	return append(in.Dst[:0], plaintext...), nil
}

// recheckUnframed completes recheckDecrypt for a ciphertext without a header, under the new authorization decision.
func (e *Engine) recheckUnframed(now *plan, o *decryptedFrame, size int, r *audit.Record) error {
	if _, err := e.checkPolicies(now, keys.Process, o.row, size, r); err != nil {
		return err
	}
	if v := now.version(o.keyID); v == nil || !now.mayProcess(v) {
		e.evictKey(o.keyID)
		return decryptFailed(causeKeyState)
	}
	return nil
}
