package confirmation

import (
	"fmt"

	"cryptoserve/engine/access/rbac"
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

		list = s.addConsent(list, c.Consent, now, Request{
			ID: c.Request, Act: string(rbac.SetBackupSchedule), Resource: c.Schedule.Target, Schedule: &c.Schedule,
			Details: append(c.Weakenings, describeSchedule(&c.Schedule)),
		})
	}
	return list
}

func describeSchedule(s *entity.BackupSchedule) string {
	return fmt.Sprintf("new schedule: --target %s --every %dm --rehearse %dm --keep %d --days %d --weeks %d --months %d",
		s.Target, s.EveryMinutes, s.RehearseMinutes, s.Keep, s.Days, s.Weeks, s.Months)
}
