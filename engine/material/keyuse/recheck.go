package keyuse

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// MaxRestarts is the maximum number of attempts for one operation. An operation is retried if its key is rotated while
// it runs.
const MaxRestarts = 3

// ErrKeyChanging is returned after MaxRestarts attempts.
var ErrKeyChanging = fault.New(fault.Unavailable, "engine.encrypt", "the key was rotated repeatedly during the request; retry")

// recheckProtect confirms after encrypting or signing that the subject is still authorized. It reports whether the
// operation must restart because its key version is no longer active. It skips the check if no write has changed
// permissions or keys since the authorization decision p was made. Call RenewLease first.
func (s *Service) recheckProtect(
	c *usecase.Call, action rbac.Action, p *Plan, row algs.Row, size int, r *audit.Record,
) (bool, error) {
	if s.store.Epoch() == p.Epoch {
		return false, nil
	}
	now, err := s.Reauthorize(c, action, p)
	if err != nil {
		return false, err
	}
	if _, err := s.CheckPolicies(now, keys.Protect, row, size, r); err != nil {
		return false, err
	}
	return now.Active.ID != p.Active.ID || !now.Active.Allows(keys.Protect, false), nil
}

// RecheckEncrypt is like recheckProtect, and also confirms that the request may still use a key version that it selected.
func (s *Service) RecheckEncrypt(
	c *usecase.Call, action rbac.Action, p *Plan, row algs.Row, choice VersionSelector, size int, r *audit.Record,
) (again bool, err error) {
	again, err = s.recheckProtect(c, action, p, row, size, r)
	if _, selectable := choice.Requested(); again || err != nil || !selectable || s.store.Epoch() == p.Epoch {
		return again, err
	}
	now, err := s.Reauthorize(c, action, p)
	if err == nil {
		_, err = choice.Version(now)
	}
	return false, err
}

// Reauthorize repeats the authorization that produced p against the current state.
func (s *Service) Reauthorize(c *usecase.Call, action rbac.Action, p *Plan) (*Plan, error) {
	if p.NamedKey != nil {
		return s.authorizeKey(c, p.key.action, p.NamedKey.Name) // see rbac.Action.OnNamedKey
	}
	return s.Authorize(c, action, p.Context.Name)
}
