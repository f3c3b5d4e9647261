package encryption

import (
	"context"
	"strconv"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/internal/policyeval"
	"cryptoserve/engine/material/keyuse"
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
func (s *Service) MessageKey(ctx context.Context, c *usecase.Call, in *MessageKeyRequest) (MessageKeyResult, error) {
	return s.issueMessageKey(ctx, c, rbac.MessageKey, in, s.newMessageKey)
}

// OpenMessageKey returns the message key of an existing ciphertext, for client-side decryption. It fails in the same
// ways as Decrypt. The returned key can also encrypt, so the caller needs permission to both decrypt and encrypt.
func (s *Service) OpenMessageKey(ctx context.Context, c *usecase.Call, in *MessageKeyRequest) (MessageKeyResult, error) {
	return s.issueMessageKey(ctx, c, rbac.OpenMessageKey, in, s.recoverMessageKey)
}

// issuedKey is a message key with a function that records its usage.
type issuedKey struct {
	MessageKeyResult

	countUse func(messages int)
}

// actionPlan is the authorization decision for one of the actions of rbac.Action.MessageKeyActions.
type actionPlan struct {
	*keyuse.Plan

	action rbac.Action
}

// keyIssuer produces a message key. plans[0] is the authorization decision for the requested action. The other entries
// are the decisions for the actions that the client can perform with the key: encryption and decryption.
type keyIssuer func(ctx context.Context, c *usecase.Call, plans []actionPlan, in *MessageKeyRequest,
	r *audit.Record) (issuedKey, error)

func (s *Service) issueMessageKey(
	ctx context.Context, c *usecase.Call, action rbac.Action, in *MessageKeyRequest, issue keyIssuer,
) (MessageKeyResult, error) {
	r := c.Begin(action)
	r.Context = in.Context
	var out MessageKeyResult
	err := s.base.RetryIfChanged(ctx, c, &r, func() (err error) {
		out, err = s.issueMessageKeyAtEpoch(ctx, c, action, in, &r, issue)
		return err
	})
	if err != nil && in.IfAvailable && s.onlyMessageKeyDenied(c, action, in.Context, err) {
		r.Resource, err = audit.NoMessageKey, nil
	}
	if err := s.base.Finish(c, &r, err); err != nil {
		clear(out.Key)
		return MessageKeyResult{}, err
	}
	return out, nil
}

// onlyMessageKeyDenied reports whether err denies a message key to a caller who may have a node perform the same
// encryption or decryption.
func (s *Service) onlyMessageKeyDenied(c *usecase.Call, action rbac.Action, context string, err error) bool {
	if kind := fault.Of(err); kind != fault.Forbidden && kind != fault.AlgorithmDisallowed {
		return false
	}
	onNode := rbac.Encrypt
	if action == rbac.OpenMessageKey {
		onNode = rbac.Decrypt
	}
	_, err = s.keyUse.Authorize(c, onNode, context)
	return err == nil
}

// issueMessageKeyAtEpoch issues a message key. It starts over if permissions or keys may have changed since the call
// was authorized.
func (s *Service) issueMessageKeyAtEpoch(
	ctx context.Context, c *usecase.Call, action rbac.Action, in *MessageKeyRequest, r *audit.Record, issue keyIssuer,
) (MessageKeyResult, error) {
	messages := min(in.Messages, MaxKeyMessages)
	if messages < 0 {
		return MessageKeyResult{}, fault.BadField("messages", "must not be negative")
	}
	if messages == 0 {
		messages = defaultKeyMessages
	}
	for restart := range keyuse.MaxRestarts {
		plans, err := s.authorizeMessageKey(c, action, in.Context)
		if err == nil && restart == 0 {
			err = s.base.ChargeContext(c, in.Context, 1)
		}
		if err != nil {
			return MessageKeyResult{}, s.keyUse.Attribute(c, err, native{}.VersionOf(in.Head))
		}
		out, err := issue(ctx, c, plans, in, r)
		if err == nil {
			err = s.base.RenewLease(ctx, c, false)
		}
		if err != nil {
			clear(out.Key)
			return MessageKeyResult{}, err
		}
		if p := plans[0]; s.store.Epoch() == p.Epoch {
			out.countUse(messages)
			out.Messages, out.Seconds = messages, int(p.Context.ClientKeySeconds)
			r.KeyID, r.Algorithm, r.Format = out.KeyID, out.Algorithm, int(p.Context.Format)
			r.Resource = strconv.Itoa(out.Messages) + " messages in " + strconv.Itoa(out.Seconds) + " seconds"
			return out.MessageKeyResult, nil
		}
		clear(out.Key)
	}
	return MessageKeyResult{}, keyuse.ErrKeyChanging
}

func messageKeysDenied(cause string) error {
	return fault.New(fault.Forbidden, "engine.messagekey", "message keys are not available in this context: "+cause)
}

// authorizeMessageKey checks that the context allows message keys for client-side encryption, and that the subject may
// perform every action that such a key makes possible.
func (s *Service) authorizeMessageKey(c *usecase.Call, action rbac.Action, context string) ([]actionPlan, error) {
	var plans []actionPlan
	for _, as := range action.MessageKeyActions() {
		p, err := s.keyUse.Authorize(c, as, context)
		if err != nil {
			return nil, err
		}
		plans = append(plans, actionPlan{p, as})
	}
	switch p := plans[0]; {
	case p.Context.ClientKeySeconds == 0:
		return nil, messageKeysDenied("an administrator must enable message keys by setting client_key_seconds")
	case p.Strict():
		return nil, messageKeysDenied("strict consistency requires authorizing every message")
	case p.Budget.Records > 0 || p.Budget.Bytes > 0:
		return nil, messageKeysDenied("the application has a decryption budget, which cannot be enforced for " +
			"client-side decryption")
	case p.Context.Format != 4:
		return nil, keyref.AlgorithmDisallowed("message keys require a format 4 context")
	}
	return plans, nil
}

// checkMessageKeyPolicies evaluates the policies for every action that a client could perform with a message key. A
// policy that depends on message size or time counts as violated, because the client encrypts and decrypts locally and
// the node never sees the messages.
func (s *Service) checkMessageKeyPolicies(
	plans []actionPlan, row algs.Row, r *audit.Record,
) (warnings []string, err error) {
	for _, p := range plans {
		more, err := s.keyUse.CheckPolicies(p.Plan, rbac.ClassOf(p.action), row, policyeval.SizeClientSide, r)
		if err != nil {
			return nil, err
		}
		warnings = usecase.MergeWarnings(warnings, more)
	}
	return warnings, nil
}

func (s *Service) newMessageKey(
	ctx context.Context, _ *usecase.Call, plans []actionPlan, _ *MessageKeyRequest, r *audit.Record,
) (issuedKey, error) {
	p := plans[0].Plan
	row := p.DefaultSuite.Row
	if p.DefaultSuiteErr != nil {
		return issuedKey{}, p.DefaultSuiteErr
	}
	if !envelope.HasMessageKeys(row.Name) {
		return issuedKey{}, keyref.AlgorithmDisallowed("message keys require AES-GCM, alone or in a hybrid algorithm")
	}
	warnings, err := s.checkMessageKeyPolicies(plans, row, r)
	if err == nil {
		err = keyuse.RequireProtect(p.Active)
	}
	if err != nil {
		return issuedKey{}, err
	}
	m, err := s.newEncrypter(ctx, p, row, keyuse.ActiveVersion{})
	if err != nil {
		return issuedKey{}, err
	}
	defer m.release()
	head, key, err := m.messageKey()
	return issuedKey{
		MessageKeyResult{
			Head: head, Key: key, Algorithm: string(row.Name), KeyID: p.Active.ID,
			Warnings: usecase.MergeWarnings(p.DefaultSuite.Warnings, warnings),
		},
		func(messages int) { s.keyring.CountProtect(p.Counter, uint64(messages)) }, //nolint:gosec // not negative
	}, err
}

// messageKey returns a new message key and the header that starts every ciphertext encrypted with it.
func (e *Encrypter) messageKey() (head, key []byte, err error) {
	params := e.params
	var secret []byte
	if e.DEK != nil {
		secret = e.DEK.Key.Reveal()
	} else {
		if params.Encapsulated, secret, err = kem.Encapsulate(e.Row.Name, e.Version.Public); err != nil {
			return nil, nil, fault.Wrap(fault.Internal, "engine.messagekey", "", err)
		}
		defer clear(secret)
	}
	if head, key, err = envelope.NewMessageKey(params, secret); err != nil {
		return nil, nil, fault.Wrap(fault.Internal, "engine.messagekey", "", err)
	}
	return head, key, nil
}

func (s *Service) recoverMessageKey(
	ctx context.Context, c *usecase.Call, plans []actionPlan, in *MessageKeyRequest, r *audit.Record,
) (issuedKey, error) {
	p := plans[0].Plan
	f, err := envelope.ParseHead(in.Head)
	if err != nil {
		return issuedKey{}, ErrInvalidFrame
	}
	if !p.Context.KnownAs(f.Context) {
		if _, err := s.keyUse.Authorize(c, rbac.OpenMessageKey, f.Context); err == nil {
			return issuedKey{}, contextMismatch(f.Context, p.Context.Name)
		}
		return issuedKey{}, s.decoyDecrypt(&f, &DecryptRequest{}, causeContext)
	}
	o := DecryptedFrame{Frame: f}
	if row, ok := algs.Of(f.Algorithm, algs.ClassAEAD, algs.ClassHybrid); ok {
		if o.Warnings, err = s.checkMessageKeyPolicies(plans, row, r); err != nil {
			return issuedKey{}, err
		}
	}
	opening, cause, err := s.keyForFrame(ctx, p, &o, nil)
	if err != nil {
		return issuedKey{}, err
	}
	if cause != "" {
		return issuedKey{}, s.decoyDecrypt(&f, &DecryptRequest{}, cause)
	}
	defer opening.release()
	key, err := f.MessageKey(opening.bytes())
	if err != nil {
		return issuedKey{}, DecryptFailed(decryptCause(err))
	}
	return issuedKey{
		MessageKeyResult{Key: key, Algorithm: string(f.Algorithm), KeyID: o.KeyID, Rewrap: o.needsRewrap(p), Warnings: o.Warnings},
		func(int) { s.countDecrypt(&o) },
	}, nil
}
