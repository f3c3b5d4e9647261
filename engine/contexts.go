package engine

import (
	"context"
	"crypto/rand"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// ContextInfo is a context with its active key version.
type ContextInfo struct {
	Record  *entity.Context
	Version *keys.Version
}

// ListedContext is a context in a list.
type ListedContext = usecase.Lazy[*entity.Context, ContextInfo]

// Contexts lists the contexts that the subject may use, sorted by name.
func (e *Engine) Contexts(_ context.Context, c *usecase.Call, part usecase.Range) (usecase.List[ListedContext], error) {
	r := c.Begin(rbac.ListContexts)
	list, err := e.contexts(c, part)
	if err := e.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return list, nil
}

func (e *Engine) contexts(c *usecase.Call, part usecase.Range) (usecase.List[ListedContext], error) {
	s := c.Subject
	if s == nil {
		return nil, usecase.ErrNotAuthenticated
	}
	if err := e.base.RequireLease(c); err != nil {
		return nil, err
	}
	view := e.store.View()
	tenant := view.Tenant(s.Tenant)
	contexts, visible := tenant.ContextsIn(part), func(*entity.Context) bool { return true }
	if s.Kind == rbac.KindApplication {
		app, err := usecase.CurrentApplication(view, tenant, s)
		if err != nil {
			return nil, err
		}
		contexts = tenant.ContextsGrantedTo(app, part)
		visible = func(c *entity.Context) bool {
			return rbac.ApplicationMay(s, app, rbac.ReadKey, c.Name)
		}
	} else if _, err := e.base.AuthorizeUser(c, rbac.ListContexts); err != nil {
		return nil, err
	}
	return usecase.LazyList(usecase.ListOf(contexts, func(c *entity.Context) string {
		if !visible(c) {
			return ""
		}
		return c.Name
	}), func(c *entity.Context) ContextInfo {
		return ContextInfo{Record: c, Version: tenant.Version(c.ActiveKey)}
	}), nil
}

// RotateResult holds the new active key version and the ID of the previous version, which can still decrypt.
type RotateResult struct {
	Context  string
	Version  *keys.Version
	Previous string
}

// RotateContext creates a new active key version for a context. Existing ciphertexts stay readable. Of two concurrent
// rotations, one fails with fault.Conflict.
func (e *Engine) RotateContext(ctx context.Context, c *usecase.Call, name string) (RotateResult, error) {
	return e.rotateContext(ctx, c, name, "")
}

var errAlreadyRotated = fault.New(fault.Conflict, "engine.rotate", "the key has already been rotated")

// rotateContext rotates a context's key. If the "from" argument is not empty, it must be the ID of the active version.
func (e *Engine) rotateContext(ctx context.Context, c *usecase.Call, name, from string) (RotateResult, error) {
	r := c.Begin(rbac.RotateContext)
	r.Context = name
	var out RotateResult
	err := e.base.Change(ctx, c, &r, rbac.RotateContext, func() (command.Command, error) {
		if !entity.ValidContextName(name) {
			return nil, errContextName
		}
		record := e.store.View().Tenant(c.Subject.Tenant).Context(name)
		if record == nil {
			return nil, fault.New(fault.NotFound, "engine.rotate", "context not found")
		}
		if from != "" && record.ActiveKey != from {
			return nil, errAlreadyRotated
		}
		v, err := e.nextVersion(ctx, record)
		if err != nil {
			return nil, err
		}
		r.KeyID, r.Algorithm = v.ID, string(v.Algorithm)
		out = RotateResult{Context: name, Version: v, Previous: record.ActiveKey}
		return command.RotateContext{Version: *v}, nil
	})
	if err != nil {
		return RotateResult{}, err
	}
	return out, nil
}

// nextVersion builds the version that a rotation adds to a context.
func (e *Engine) nextVersion(ctx context.Context, c *entity.Context) (*keys.Version, error) {
	next := *c
	if c.LeavesTransitFormat(e.store.View().Tenant(c.Tenant).Record()) {
		next.Format = 4
	}
	return e.newVersion(ctx, &next, c.NextVersion())
}

// newVersion builds the record of a new key version for a context. It derives or generates the key first, so that an
// unusable version never becomes active.
func (e *Engine) newVersion(ctx context.Context, c *entity.Context, number uint32) (*keys.Version, error) {
	row, ok := algs.Of(c.Algorithm, algs.ClassAEAD, algs.ClassHybrid)
	if !ok {
		return nil, fault.New(fault.AlgorithmDisallowed, "engine.version", "this node does not support the context's algorithm")
	}
	if err := e.checkFIPS(row, algs.Protect); err != nil {
		return nil, err
	}
	if c.Transit != nil && c.Transit.Convergent {
		if err := e.checkFIPS(algs.Convergent, algs.Protect); err != nil {
			return nil, err
		}
	}
	v := &keys.Version{
		ID: newKeyID(c.Name), Tenant: c.Tenant, Context: c.Name, Number: number, State: keys.Active,
		Algorithm: c.Algorithm, Bits: keys.DEKBits, CreatedAt: e.now().UnixMilli(),
	}
	if row.Class == algs.ClassHybrid {
		return v, e.generateKeyPair(ctx, v, kem.Generate)
	}
	if c.CountsMessages() {
		v.Bits = row.KeyBits // these formats use the derived key directly
	}
	v.TransitFormat = c.Format == entity.FormatTransit
	if c.Derivation == entity.Salted {
		salt, err := e.hsm.Random(ctx, keys.SaltBytes)
		if err != nil {
			return nil, err
		}
		v.Salt = salt
	}
	if generation := e.hsm.Generation(c.Tenant); generation > 1 { // an unset field means master key generation 1
		v.Generation = generation
	}
	key, err := derive.DEK(ctx, e.hsm, v)
	if err != nil {
		return nil, err
	}
	key.Destroy()
	return v, nil
}

func newKeyID(context string) string {
	var id [8]byte
	rand.Read(id[:])
	return keys.NewID(context, id)
}

// generateKeyPair generates a key pair for v, encrypts the private key for storage and verifies that it can be
// decrypted again.
func (e *Engine) generateKeyPair(
	ctx context.Context, v *keys.Version, generate func(algs.Name) (public, private []byte, err error),
) error {
	end, err := e.awaitGeneration(ctx, v.Algorithm)
	if err != nil {
		return err
	}
	defer end()
	public, private, err := generate(v.Algorithm)
	if err != nil {
		return fault.Wrap(fault.Internal, "engine.version", "", err)
	}
	defer clear(private)
	return e.sealKeyPair(ctx, v, public, private)
}

// sealKeyPair stores a key in v. If v.WithHMACKey is set, it also generates and stores the version's HMAC key.
func (e *Engine) sealKeyPair(ctx context.Context, v *keys.Version, public, private []byte) error {
	var hmacKey []byte
	if v.WithHMACKey {
		var err error
		if hmacKey, err = e.hsm.Random(ctx, keys.HMACKeyBytes); err != nil {
			return err
		}
		defer clear(hmacKey)
	}
	v.Public = public
	return derive.SealMaterial(ctx, e.hsm, v, private, hmacKey)
}
