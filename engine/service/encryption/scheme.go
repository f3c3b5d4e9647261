package encryption

import (
	"bytes"
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Scheme holds the steps in which the encryption APIs differ: how a request names its key, and how a ciphertext is laid
// out. Limits, policies, rechecks and auditing are the same for every scheme. A value serves one message, and may hold
// that message's parameters.
//
// Requests and encrypters are passed by value, so that they stay on the stack.
type Scheme interface {
	keyuse.VersionSelector
	// Authorize authorizes an action on the key with the given name.
	Authorize(call *usecase.Call, action rbac.Action, name string) (*keyuse.Plan, error)
	// Suite returns the algorithm to encrypt with.
	Suite(plan *keyuse.Plan, algorithm, usage string) (keyuse.Suite, error)
	// Encrypt appends a ciphertext to dst. It returns ErrSuperseded if the key version is no longer active.
	Encrypt(ctx context.Context, encrypter Encrypter, dst, plaintext, associated []byte) ([]byte, error)
	// KeepsInput reports whether the caller needs the plaintext again after an encryption has returned err.
	KeepsInput(err error) bool
	// VersionOf returns the key version that a ciphertext's header names, if any.
	VersionOf(ciphertext []byte) keyuse.VersionChoice
	// Decrypt checks policies and decrypts. It takes and returns the audit record's list of violated policies.
	Decrypt(
		ctx context.Context, call *usecase.Call, action rbac.Action, plan *keyuse.Plan, in DecryptRequest, unmet string,
	) (DecryptedFrame, string, error)
}

// Schemes returns the Scheme for each item of a batch.
type Schemes func(item int) Scheme

// native is the Scheme of the REST API: a request names a context, and a ciphertext's header names its key version.
type native struct{ service *Service }

func (n native) forItem(int) Scheme { return n }

func (native) Version(plan *keyuse.Plan) (*keys.Version, error) {
	return keyuse.ActiveVersion{}.Version(plan)
}

func (native) VersionOf(ciphertext []byte) keyuse.VersionChoice {
	f, _ := envelope.ReadHeader(bytes.NewReader(ciphertext)) // an invalid header names nothing
	return keyuse.VersionChoice{KeyID: f.KeyID}
}

func (native) KeepsInput(error) bool { return false }

func (native) Requested() (number uint32, selectable bool) { return 0, false }

func (n native) Authorize(call *usecase.Call, action rbac.Action, name string) (*keyuse.Plan, error) {
	return n.service.keyUse.Authorize(call, action, name)
}

func (n native) Suite(plan *keyuse.Plan, algorithm, usage string) (keyuse.Suite, error) {
	return n.service.keyUse.ChooseSuite(plan, algorithm, usage)
}

func (native) Encrypt(ctx context.Context, encrypter Encrypter, dst, plaintext, associated []byte) ([]byte, error) {
	return encrypter.Encrypt(ctx, dst, plaintext, associated)
}

func (n native) Decrypt(
	ctx context.Context, c *usecase.Call, action rbac.Action, p *keyuse.Plan, in DecryptRequest, unmet string,
) (o DecryptedFrame, _ string, err error) {
	r := audit.Record{Policies: unmet}
	o, err = n.service.OpenFrame(ctx, c, action, p, &in, &r)
	return o, r.Policies, err
}

// authorizeData authorizes an encryption or decryption, and adds its key to the audit record.
func authorizeData(scheme Scheme, call *usecase.Call, action rbac.Action, name string, record *audit.Record) (*keyuse.Plan, error) {
	plan, err := scheme.Authorize(call, action, name)
	if err == nil {
		plan.DescribeKey(action, record)
	}
	return plan, err
}
