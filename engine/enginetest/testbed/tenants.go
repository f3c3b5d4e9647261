package testbed

import (
	"slices"
	"time"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
)

// Settings returns a copy of the tenant's current settings with change applied.
func (w *Fixture) Settings(change func(*entity.Settings)) entity.Settings {
	s := *w.Store.Node.View().Tenant(w.Tenant).Record().EffectiveSettings()
	change(&s)
	return s
}

// SetSettings updates the tenant's settings. The update must not require approval.
func (w *Fixture) SetSettings(change func(*entity.Settings)) {
	w.T.Helper()
	waiting, err := w.Engine.Tenants.ChangeSettings(w.T.Context(), w.Owner(), w.Settings(change), "")
	if err != nil || waiting != nil {
		w.T.Fatalf("settings change: %v, %v", waiting, err)
	}
}

func RequireApprovers(act entity.ApprovalAction, approvers uint8) func(*entity.Settings) {
	return func(s *entity.Settings) {
		s.Approvals = append(s.Approvals, entity.ApprovalRule{Act: act, Approvers: approvers})
		if act != entity.ActionChangeSettings && s.Approvers(entity.ActionChangeSettings) == 0 {
			s.Approvals = append(s.Approvals, entity.ApprovalRule{Act: entity.ActionChangeSettings, Approvers: max(1, approvers)})
		}
	}
}

// NoticeOf returns the current notice with the given code.
func (w *Fixture) NoticeOf(code string) *nodes.Notice {
	w.SkipAhead(noticeAge)
	list := w.Engine.Membership.Notices()
	if i := slices.IndexFunc(list, func(n nodes.Notice) bool { return n.Code == code }); i >= 0 {
		return &list[i]
	}
	return nil
}

// noticeAge is how long notices are cached at most.
const noticeAge = time.Minute
