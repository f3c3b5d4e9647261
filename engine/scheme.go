package engine

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Scheme holds the steps in which the encryption APIs differ: how a request names its key, and how a ciphertext is laid
// out. Limits, policies, rechecks and auditing are the same for every scheme. A value serves one message, and may hold
// that message's parameters.
//
// Requests and encrypters are passed by value, so that they stay on the stack.
type Scheme interface {
	versionSelector
	// Authorize authorizes an action on the key with the given name.
	Authorize(c *usecase.Call, action rbac.Action, name string) (*plan, error)
	// Suite returns the algorithm to encrypt with.
	Suite(p *plan, algorithm, usage string) (suite, error)
	// Encrypt appends a ciphertext to dst. It returns errSuperseded if the key version is no longer active.
	Encrypt(ctx context.Context, m encrypter, dst, plaintext, associated []byte) ([]byte, error)
	// Decrypt checks policies and decrypts. It takes and returns the audit record's list of violated policies.
	Decrypt(ctx context.Context, c *usecase.Call, action rbac.Action, p *plan, in DecryptRequest, unmet string) (decryptedFrame, string, error)
}

// Schemes returns the Scheme for each item of a batch.
type Schemes func(item int) Scheme

// native is the Scheme of the REST API: a request names a context, and a ciphertext's header names its key version.
type native struct{ engine *Engine }

func (n native) forItem(int) Scheme { return n }

func (native) Version(p *plan) (*keys.Version, error) { return activeVersion{}.Version(p) }

func (native) Requested() (number uint32, selectable bool) { return 0, false }

func (n native) Authorize(c *usecase.Call, action rbac.Action, name string) (*plan, error) {
	return n.engine.authorize(c, action, name)
}

func (n native) Suite(p *plan, algorithm, usage string) (suite, error) {
	return n.engine.chooseSuite(p, algorithm, usage)
}

func (native) Encrypt(ctx context.Context, m encrypter, dst, plaintext, associated []byte) ([]byte, error) {
	return m.encrypt(ctx, dst, plaintext, associated)
}

func (n native) Decrypt(
	ctx context.Context, c *usecase.Call, action rbac.Action, p *plan, in DecryptRequest, unmet string,
) (o decryptedFrame, _ string, err error) {
	r := audit.Record{Policies: unmet}
	o, err = n.engine.openFrame(ctx, c, action, p, &in, &r)
	return o, r.Policies, err
}

// authorizeData authorizes an encryption or decryption, and adds its key to the audit record.
func authorizeData(scheme Scheme, c *usecase.Call, action rbac.Action, name string, r *audit.Record) (*plan, error) {
	p, err := scheme.Authorize(c, action, name)
	if err == nil {
		p.describeKey(action, r)
	}
	return p, err
}
