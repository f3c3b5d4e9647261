package keyuse

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/internal/policyeval"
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
// permissions or keys since the plan was made. Call RenewLease first.
func (s *Service) recheckProtect(
	memo *policyeval.Memo, call *usecase.Call, action rbac.Action, plan *Plan, algorithm algs.Row, size int, record *audit.Record,
) (bool, error) {
	if s.store.Epoch() == plan.Epoch {
		return false, nil
	}

	current, err := s.Reauthorize(call, action, plan)
	if err != nil {
		return false, err
	}
	if _, err := s.CheckItemPolicies(memo, current, keys.Protect, algorithm, size, record); err != nil {
		return false, err
	}

	return current.Active.ID != plan.Active.ID || !current.Active.Allows(keys.Protect, false), nil
}

// RecheckEncrypt is like recheckProtect, and also confirms that the request may still use a key version that it selected.
// memo is nil for a single message.
func (s *Service) RecheckEncrypt(
	memo *policyeval.Memo, call *usecase.Call, action rbac.Action, plan *Plan, algorithm algs.Row, selector VersionSelector,
	size int, record *audit.Record,
) (superseded bool, err error) {
	superseded, err = s.recheckProtect(memo, call, action, plan, algorithm, size, record)
	if superseded || err != nil {
		return superseded, err
	}

	_, selectable := selector.Requested()
	if !selectable || s.store.Epoch() == plan.Epoch {
		return false, nil
	}

	current, err := s.Reauthorize(call, action, plan)
	if err != nil {
		return false, err
	}

	_, err = selector.Version(current)
	return false, err
}

// Reauthorize repeats the authorization that produced a plan against the current state.
func (s *Service) Reauthorize(call *usecase.Call, action rbac.Action, plan *Plan) (*Plan, error) {
	if plan.NamedKey != nil {
		return s.authorizeKey(call, plan.key.action, plan.NamedKey.Name) // see rbac.Action.OnNamedKey
	}
	return s.Authorize(call, action, plan.Context.Name)
}
