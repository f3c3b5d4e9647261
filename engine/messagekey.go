package engine

import (
	"context"
	"strconv"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Maximum and default number of messages that a client may encrypt with one message key. With random nonces a key could
// encrypt 2^32 messages (SP 800-38D section 8.3). The limits are lower so that clients request keys more often, which
// gives a more detailed audit trail.
const (
	MaxKeyMessages     = 1 << 20
	defaultKeyMessages = 1000
)

// MessageKeyRequest describes a request for a message key, with which a client encrypts or decrypts locally. See
// package envelope.
type MessageKeyRequest struct {
	Context  string
	Head     []byte // for decryption: the ciphertext up to its nonce
	Messages int    // expected number of messages; 0 means 1,000
	// IfAvailable requests an empty result instead of a denial if the caller may use the context, but only by sending
	// each message to a node. The SDKs set it, because they cannot know in advance whether message keys are available.
	IfAvailable bool
}

// MessageKeyResult is a key that the caller may use locally for up to Messages messages within Seconds seconds.
type MessageKeyResult struct {
	Head      []byte // header that starts each ciphertext encrypted with a new key
	Key       []byte
	Algorithm string
	KeyID     string
	Messages  int
	Seconds   int
	Rewrap    bool // as in DecryptResult
	Warnings  []string
}

// MessageKey issues a key for client-side encryption. The key is derived from the context's data key, which never
// leaves the node.
func (e *Engine) MessageKey(ctx context.Context, c *usecase.Call, in *MessageKeyRequest) (MessageKeyResult, error) {
	return e.issueMessageKey(ctx, c, rbac.MessageKey, in, e.newMessageKey)
}

// OpenMessageKey returns the message key of an existing ciphertext, for client-side decryption. It fails in the same
// ways as Decrypt. The returned key can also encrypt, so the caller needs permission to both decrypt and encrypt.
func (e *Engine) OpenMessageKey(ctx context.Context, c *usecase.Call, in *MessageKeyRequest) (MessageKeyResult, error) {
	return e.issueMessageKey(ctx, c, rbac.OpenMessageKey, in, e.recoverMessageKey)
}

// issuedKey is a message key with a function that records its usage.
type issuedKey struct {
	MessageKeyResult

	countUse func(messages int)
}

// actionPlan is the authorization decision for one of the actions of rbac.Action.MessageKeyActions.
type actionPlan struct {
	*plan

	action rbac.Action
}

// keyIssuer produces a message key. plans[0] is the authorization decision for the requested action. The other entries
// are the decisions for the actions that the client can perform with the key: encryption and decryption.
type keyIssuer func(ctx context.Context, c *usecase.Call, plans []actionPlan, in *MessageKeyRequest,
	r *audit.Record) (issuedKey, error)

func (e *Engine) issueMessageKey(
	ctx context.Context, c *usecase.Call, action rbac.Action, in *MessageKeyRequest, issue keyIssuer,
) (MessageKeyResult, error) {
	r := c.Begin(action)
	r.Context = in.Context
	var out MessageKeyResult
	err := e.base.RetryIfChanged(ctx, c, &r, func() (err error) {
		out, err = e.issueMessageKeyAtEpoch(ctx, c, action, in, &r, issue)
		return err
	})
	if err != nil && in.IfAvailable && e.onlyMessageKeyDenied(c, action, in.Context, err) {
		r.Resource, err = "no message key available", nil
	}
	if err := e.base.Finish(c, &r, err); err != nil {
		clear(out.Key)
		return MessageKeyResult{}, err
	}
	return out, nil
}

// onlyMessageKeyDenied reports whether err denies a message key to a caller who may have a node perform the same
// encryption or decryption.
func (e *Engine) onlyMessageKeyDenied(c *usecase.Call, action rbac.Action, context string, err error) bool {
	if kind := fault.Of(err); kind != fault.Forbidden && kind != fault.AlgorithmDisallowed {
		return false
	}
	onNode := rbac.Encrypt
	if action == rbac.OpenMessageKey {
		onNode = rbac.Decrypt
	}
	_, err = e.authorize(c, onNode, context)
	return err == nil
}

// issueMessageKeyAtEpoch issues a message key. It starts over if permissions or keys may have changed since the call
// was authorized.
func (e *Engine) issueMessageKeyAtEpoch(
	ctx context.Context, c *usecase.Call, action rbac.Action, in *MessageKeyRequest, r *audit.Record, issue keyIssuer,
) (MessageKeyResult, error) {
	messages := min(in.Messages, MaxKeyMessages)
	if messages < 0 {
		return MessageKeyResult{}, fault.BadField("messages", "must not be negative")
	}
	if messages == 0 {
		messages = defaultKeyMessages
	}
	for restart := range maxRestarts {
		plans, err := e.authorizeMessageKey(c, action, in.Context)
		if err == nil && restart == 0 {
			err = e.base.ChargeContext(c, in.Context, 1)
		}
		if err != nil {
			return MessageKeyResult{}, err
		}
		out, err := issue(ctx, c, plans, in, r)
		if err == nil {
			err = e.base.RenewLease(ctx, c, false)
		}
		if err != nil {
			clear(out.Key)
			return MessageKeyResult{}, err
		}
		if p := plans[0]; e.store.Epoch() == p.epoch {
			out.countUse(messages)
			out.Messages, out.Seconds = messages, int(p.context.ClientKeySeconds)
			r.KeyID, r.Algorithm, r.Format = out.KeyID, out.Algorithm, int(p.context.Format)
			r.Resource = strconv.Itoa(out.Messages) + " messages in " + strconv.Itoa(out.Seconds) + " seconds"
			return out.MessageKeyResult, nil
		}
		clear(out.Key)
	}
	return MessageKeyResult{}, errKeyChanging
}

func messageKeysDenied(cause string) error {
	return fault.New(fault.Forbidden, "engine.messagekey", "message keys are not available in this context: "+cause)
}

// authorizeMessageKey checks that the context allows message keys for client-side encryption, and that the subject may
// perform every action that such a key makes possible.
func (e *Engine) authorizeMessageKey(c *usecase.Call, action rbac.Action, context string) ([]actionPlan, error) {
	var plans []actionPlan
	for _, as := range action.MessageKeyActions() {
		p, err := e.authorize(c, as, context)
		if err != nil {
			return nil, err
		}
		plans = append(plans, actionPlan{p, as})
	}
	switch p := plans[0]; {
	case p.context.ClientKeySeconds == 0:
		return nil, messageKeysDenied("an administrator must enable message keys by setting client_key_seconds")
	case p.strict():
		return nil, messageKeysDenied("strict consistency requires authorizing every message")
	case p.budget.Records > 0 || p.budget.Bytes > 0:
		return nil, messageKeysDenied("the application has a decryption budget, which cannot be enforced for " +
			"client-side decryption")
	case p.context.Format != 4:
		return nil, algorithmDisallowed("message keys require a format 4 context")
	}
	return plans, nil
}

// checkMessageKeyPolicies evaluates the policies for every action that a client could perform with a message key. A
// policy that depends on message size or time counts as violated, because the client encrypts and decrypts locally and
// the node never sees the messages.
func (e *Engine) checkMessageKeyPolicies(
	plans []actionPlan, row algs.Row, r *audit.Record,
) (warnings []string, err error) {
	for _, p := range plans {
		more, err := e.checkPolicies(p.plan, rbac.ClassOf(p.action), row, sizeClientSide, r)
		if err != nil {
			return nil, err
		}
		warnings = mergeWarnings(warnings, more)
	}
	return warnings, nil
}

func (e *Engine) newMessageKey(
	ctx context.Context, _ *usecase.Call, plans []actionPlan, _ *MessageKeyRequest, r *audit.Record,
) (issuedKey, error) {
	p := plans[0].plan
	row := p.defaultSuite.row
	if p.defaultSuiteErr != nil {
		return issuedKey{}, p.defaultSuiteErr
	}
	if !envelope.HasMessageKeys(row.Name) {
		return issuedKey{}, algorithmDisallowed("message keys require AES-GCM, alone or in a hybrid algorithm")
	}
	warnings, err := e.checkMessageKeyPolicies(plans, row, r)
	if err == nil {
		err = requireProtect(p.active)
	}
	if err != nil {
		return issuedKey{}, err
	}
	m, err := e.newEncrypter(ctx, p, row, activeVersion{})
	if err != nil {
		return issuedKey{}, err
	}
	defer m.release()
	head, key, err := m.messageKey()
	return issuedKey{
		MessageKeyResult{
			Head: head, Key: key, Algorithm: string(row.Name), KeyID: p.active.ID,
			Warnings: mergeWarnings(p.defaultSuite.warnings, warnings),
		},
		func(messages int) { e.countProtect(p, uint64(messages)) }, //nolint:gosec // not negative
	}, err
}

// messageKey returns a new message key and the header that starts every ciphertext encrypted with it.
func (m *encrypter) messageKey() (head, key []byte, err error) {
	params := m.params
	var secret []byte
	if m.dek != nil {
		secret = m.dek.key.Reveal()
	} else {
		if params.Encapsulated, secret, err = kem.Encapsulate(m.row.Name, m.v.Public); err != nil {
			return nil, nil, fault.Wrap(fault.Internal, "engine.messagekey", "", err)
		}
		defer clear(secret)
	}
	if head, key, err = envelope.NewMessageKey(params, secret); err != nil {
		return nil, nil, fault.Wrap(fault.Internal, "engine.messagekey", "", err)
	}
	return head, key, nil
}

func (e *Engine) recoverMessageKey(
	ctx context.Context, c *usecase.Call, plans []actionPlan, in *MessageKeyRequest, r *audit.Record,
) (issuedKey, error) {
	p := plans[0].plan
	f, err := envelope.ParseHead(in.Head)
	if err != nil {
		return issuedKey{}, errInvalidFrame
	}
	if !p.context.KnownAs(f.Context) {
		if _, err := e.authorize(c, rbac.OpenMessageKey, f.Context); err == nil {
			return issuedKey{}, contextMismatch(f.Context, p.context.Name)
		}
		return issuedKey{}, e.decoyDecrypt(&f, &DecryptRequest{}, causeContext)
	}
	o := decryptedFrame{frame: f}
	if row, ok := algs.Of(f.Algorithm, algs.ClassAEAD, algs.ClassHybrid); ok {
		if o.warnings, err = e.checkMessageKeyPolicies(plans, row, r); err != nil {
			return issuedKey{}, err
		}
	}
	opening, cause, err := e.keyForFrame(ctx, p, &o)
	if err != nil {
		return issuedKey{}, err
	}
	if cause != "" {
		return issuedKey{}, e.decoyDecrypt(&f, &DecryptRequest{}, cause)
	}
	defer opening.release()
	key, err := f.MessageKey(opening.bytes())
	if err != nil {
		return issuedKey{}, decryptFailed(decryptCause(err))
	}
	return issuedKey{
		MessageKeyResult{Key: key, Algorithm: string(f.Algorithm), KeyID: o.keyID, Rewrap: o.needsRewrap(p), Warnings: o.warnings},
		func(int) { e.countDecrypt(&o) },
	}, nil
}

// checkClientKeys rejects client_key_seconds on a context that cannot support message keys.
func (e *Engine) checkClientKeys(record *entity.Context) error {
	const field = "client_key_seconds"
	switch {
	case record.ClientKeySeconds == 0:
		return nil
	case !e.store.View().Cluster().Since3():
		return fault.New(fault.Conflict, "engine.context", field+" requires cluster protocol version 3; upgrade "+
			"every node, then run 'cryptoserve cluster finalise 3'")
	case record.Format != 4:
		return fault.BadField(field, "requires format 4")
	case record.Consistency == entity.Strict:
		return fault.BadField(field, "cannot be combined with strict consistency, which authorizes every message")
	}
	return nil
}
