package masterkeys

import (
	"context"
	"fmt"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// CodeOldSharesValid is the finding for replaced shares that still open new backups.
const CodeOldSharesValid = "old-shares-valid"

// oldSharesOpenBackups reports whether new backups are encrypted under a master key that replaced custodians can recover
// from an earlier backup. That includes a key that was still pending at the replacement.
func oldSharesOpenBackups(view usecase.View) bool {
	replacedAt := view.Custodians().ReplacedAt()
	if replacedAt == 0 {
		return false
	}

	active := masterKeyOf(view, view.Generation(""))
	return active == nil || active.BeganAt <= replacedAt
}

// beginTime returns the start time for a new rotation. It follows the last replacement of the custodians even if the
// nodes' clocks differ, because oldSharesOpenBackups depends on that order.
func (s *Service) beginTime(view usecase.View) int64 {
	return max(s.now().UnixMilli(), view.Custodians().ReplacedAt()+1)
}

// replacementTime is the counterpart of beginTime: no rotation has begun after the time that it returns.
func (s *Service) replacementTime(view usecase.View) int64 {
	at := s.now().UnixMilli()
	for _, m := range view.MasterKeys() {
		at = max(at, m.BeganAt)
	}
	return at
}

// OldShares returns a problem while replaced custodian shares still open new backups, or nil.
func (s *Service) OldShares() *nodes.Problem {
	view := s.store.View()
	if !oldSharesOpenBackups(view) {
		return nil
	}

	next := "Run '" + rotateCommand("") + "', and then create a backup."
	if m := pendingRotation(view); m != nil {
		next = fmt.Sprintf("Let the rotation to generation %d finish; see 'cryptoserve cluster master-key'. If this "+
			"finding remains, run '%s'. Then create a backup.", m.Generation, rotateCommand(""))
	}
	return &nodes.Problem{
		Code: CodeOldSharesValid, NextStep: next,
		Detail: fmt.Sprintf("The master key has not been rotated since the custodians were changed at %s, so any earlier "+
			"shares still open new backups.", nodes.FormatMillis(view.Custodians().ReplacedAt())),
	}
}

// RevokeOldShares takes one step toward a cluster master key that replaced custodians cannot recover, and reports whether
// such a key is active. It begins a rotation once no other is pending. It calls ReconcileMasterKeys, so the node must not
// be serving.
func (s *Service) RevokeOldShares(ctx context.Context, c *usecase.Call) (done bool, err error) {
	view := s.store.View()
	if !oldSharesOpenBackups(view) {
		return true, nil
	}

	if pendingRotation(view) == nil {
		r := c.Begin(rbac.RotateMasterKey)
		r.Cause = "custodians-replaced"
		err = s.base.Change(ctx, c, &r, rbac.RotateMasterKey, func() (command.Command, error) {
			begin, err := s.planBegin(ctx, view, RotationSpec{})
			r.Resource = masterResource(begin.Generation, "")
			return begin, err
		})
		if err != nil {
			return false, err
		}
	}

	s.ReconcileMasterKeys(ctx)
	return !oldSharesOpenBackups(s.store.View()), nil
}
