package confirmation

import (
	"context"
	"fmt"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/usecase"
)

// KindRetention is the Request.Kind of a backup schedule that weakens retention.
const KindRetention = "retention"

func (s *Service) openRetentionChanges(view usecase.View, _ *entity.User, now int64) (list []Request) {
	for _, c := range backups.ScheduleRequests(view, now) {
		if !isActive(view, c.By) {
			continue
		}
		if i := slices.IndexFunc(list, func(r Request) bool { return r.ID == c.Request }); i >= 0 {
			list[i].approvedBy = append(list[i].approvedBy, c.By)
			list[i].ExpiresAt = c.Expiry()
			continue
		}

		list = append(list, Request{
			ID: c.Request, Act: string(rbac.SetBackupSchedule), Resource: c.Schedule.Target, Schedule: &c.Schedule,
			Details:   append(c.Weakenings, describeSchedule(&c.Schedule)),
			CreatedAt: c.At, ExpiresAt: c.Expiry(), by: c.By,
			drop: func(ctx context.Context, by *entity.User) error {
				_, err := s.store.Propose(ctx, command.SetConsent{Request: c.Request, By: by.ID, At: now, Reject: true})
				return err
			},
		})
	}
	return list
}

func describeSchedule(s *entity.BackupSchedule) string {
	return fmt.Sprintf("new schedule: --target %s --every %dm --rehearse %dm --keep %d --days %d --weeks %d --months %d",
		s.Target, s.EveryMinutes, s.RehearseMinutes, s.Keep, s.Days, s.Weeks, s.Months)
}
