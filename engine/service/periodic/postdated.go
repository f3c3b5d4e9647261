package periodic

import (
	"time"

	"cryptoserve/engine/record/entity"
)

// noticeInterval is how often a follower looks for postdated key versions.
const noticeInterval = time.Hour

// noticePostdated runs the rotation check on a follower and discards the result. Postdated versions thus start to age on
// every node (see creationTime), and a failover does not postpone their rotation.
func (s *Service) noticePostdated() {
	now := s.base.Clock()
	recent := now.Wall.Sub(s.tasks.noticedAt).Abs() < noticeInterval
	if recent || s.base.Guard == nil {
		return
	}
	s.tasks.noticedAt = now.Wall

	view := s.store.View()
	round := &taskRound{service: s, clock: now}
	for _, t := range view.Tenants() {
		k := round.newRotationCheck(view, t.ID)
		if k == nil {
			continue
		}

		for c := range k.contexts() {
			k.contextDue(c)
		}
		for o := range k.tenant.NamedKeysIn(entity.Span{}) {
			k.keyDue(o)
		}
	}
}
