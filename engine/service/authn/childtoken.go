package authn

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// childTokenLifetime is the default and the longest lifetime of a child token. It equals Vault's default.
const childTokenLifetime = 32 * 24 * time.Hour

var (
	errParentNotOpaque = fault.New(fault.Malformed, "engine.token", "a JWT cannot have child tokens; log in, use a token "+
		"from 'cryptoserve app token create', or set skip_child_token in Terraform")
	errChildTooDeep = fault.New(fault.Malformed, "engine.token", fmt.Sprintf("child tokens can be nested at most %d "+
		"deep; create the token with one of this token's ancestors", entity.ChildTokenDepthMax))
)

// ChildTokenSpec describes a token that another token creates.
type ChildTokenSpec struct {
	Hash [32]byte // SHA-256 hash of the token
	Name string
	Meta map[string]string
	// TTL is the time until the token expires unless it is renewed, and MaxTTL the time until it expires regardless.
	// Zero selects the longest possible time.
	TTL, MaxTTL time.Duration
	Renewable   bool
}

func (s *ChildTokenSpec) check() error {
	size := 0
	for key, value := range s.Meta {
		size += len(key) + len(value)
	}
	switch {
	case s.TTL != 0 && s.TTL < time.Second:
		return fault.BadField("ttl", "must be at least 1 second")
	case s.MaxTTL != 0 && s.MaxTTL < time.Second:
		return fault.BadField("explicit_max_ttl", "must be at least 1 second")
	case len(s.Meta) > entity.ChildTokenMetaEntries || size > entity.ChildTokenMetaBytes:
		return fault.BadField("meta", fmt.Sprintf("must have at most %d entries and %d bytes",
			entity.ChildTokenMetaEntries, entity.ChildTokenMetaBytes))
	}
	return entity.CheckText("display_name", s.Name, entity.TokenNameMax)
}

func (s *ChildTokenSpec) token(parent OwnToken, now int64) *entity.OpaqueToken {
	lifetime := min(cmp.Or(s.MaxTTL, childTokenLifetime), childTokenLifetime)
	notAfter := min(now+lifetime.Milliseconds(), parent.Token.NotAfter)
	t := newToken(parent.Application, s.Hash, now, min(cmp.Or(s.TTL, lifetime).Milliseconds(), notAfter-now), notAfter)
	if !s.Renewable {
		t.TTL, t.NotAfter = 0, t.ExpiresAt
	}
	t.Kind, t.Name, t.Parent = entity.TokenChild, s.Name, parent.Token.ID
	t.Child = &entity.ChildToken{Ancestors: parent.Token.Lineage(), Meta: s.Meta, MaxTTL: s.MaxTTL.Milliseconds()}
	return t
}

// CreateChildToken creates a token for the calling application that is valid only as long as the caller's token is.
func (s *Service) CreateChildToken(ctx context.Context, c *usecase.Call, spec ChildTokenSpec) (OwnToken, error) {
	r := c.Begin(rbac.CreateChildToken)
	parent, err := s.findOwnToken(ctx, c, rbac.CreateChildToken, TokenRef{})
	switch {
	case err != nil:
	case !c.Subject.Opaque:
		err = errParentNotOpaque
	case len(parent.Token.Ancestors()) >= entity.ChildTokenDepthMax:
		err = errChildTooDeep
	default:
		err = spec.check()
	}
	if err != nil {
		return OwnToken{}, s.base.Finish(c, &r, err)
	}

	waited, err := s.awaitTokenWrite(ctx, c, c.Subject, "new child tokens")
	if err == nil && waited {
		parent, err = s.verifyParent(ctx, c)
	}
	if err != nil {
		return OwnToken{}, s.base.FinishCoalesced(c, &r, err)
	}

	now := s.now()
	t := spec.token(parent, now.UnixMilli())
	r.Resource = tokenResource(t)
	if err := s.base.CommitRecorded(ctx, c, &r, command.CreateOpaqueToken{Token: *t}); err != nil {
		return OwnToken{}, err
	}
	return ownToken(parent.tenant, parent.Application, t, now), nil
}

// verifyParent returns the caller's opaque token, unless it has been revoked or has expired since its authentication.
func (s *Service) verifyParent(ctx context.Context, c *usecase.Call) (OwnToken, error) {
	parent, err := s.findOwnToken(ctx, c, rbac.CreateChildToken, TokenRef{})
	if err == nil && !s.unexpired(s.store.View(), parent.Token) {
		return OwnToken{}, usecase.ErrNotAuthenticated
	}
	return parent, err
}
