package backups

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// This file applies dual control to retention. A request is stored as an entity.Consent whose ID spells out the new
// schedule with its revision, so any other change of the schedule outdates it.

const scheduleRequestFormat = "retention_%d_%d_%d_%d_%d_%d_%d_"

// ScheduleRequest is an operator's consent to a schedule that weakens retention.
type ScheduleRequest struct {
	entity.Consent
	// Schedule is what the second approver must pass to SetBackupSchedule.
	Schedule entity.BackupSchedule
	// Weakenings are clauses that say how retention becomes weaker.
	Weakenings []string
}

func scheduleRequestID(s *entity.BackupSchedule) string {
	return fmt.Sprintf(scheduleRequestFormat,
		s.Revision, s.EveryMinutes, s.Keep, s.Days, s.Weeks, s.Months, s.RehearseMinutes) + s.Target
}

func parseScheduleRequestID(id string) (s entity.BackupSchedule, ok bool) {
	_, err := fmt.Sscanf(strings.ReplaceAll(id, "_", " "), strings.ReplaceAll(scheduleRequestFormat, "_", " "),
		&s.Revision, &s.EveryMinutes, &s.Keep, &s.Days, &s.Weeks, &s.Months, &s.RehearseMinutes)
	s.Target, ok = strings.CutPrefix(id, scheduleRequestID(&s))
	return s, ok && err == nil
}

// ScheduleRequests returns the open consents to changing the current schedule, oldest first.
func ScheduleRequests(view usecase.View, now int64) (list []ScheduleRequest) {
	cluster := view.Cluster()
	if cluster == nil {
		return nil
	}

	for _, c := range cluster.Consents {
		next, ok := parseScheduleRequestID(c.Request)
		if ok && c.Open(now) && next.Revision == currentSchedule(view).Revision {
			list = append(list, ScheduleRequest{c, next, weakenings(view, &next)})
		}
	}
	return list
}

// currentSchedule returns the zero value if there is no schedule.
func currentSchedule(view usecase.View) *entity.BackupSchedule {
	if c := view.Cluster(); c != nil && c.Backups != nil {
		return c.Backups
	}
	return &entity.BackupSchedule{}
}

// weakenings describes each way in which a schedule would leave fewer backups, or more recent ones only.
func weakenings(view usecase.View, next *entity.BackupSchedule) (list []string) {
	old := currentSchedule(view)
	wasOn := old.EveryMinutes > 0
	isOn := next.EveryMinutes > 0
	neverBackedUp := old.Revision == 0 && len(view.BackupRuns()) == 0
	switch {
	case !wasOn && isOn && !neverBackedUp:
		return []string{"turns retention on and so lets existing backups expire"}
	case !wasOn:
		return nil
	case !isOn:
		return []string{"stops scheduled backups"}
	}

	if next.Target != old.Target {
		list = append(list, "moves scheduled backups and retention from target "+old.Target+" to "+next.Target)
	}
	if next.EveryMinutes > old.EveryMinutes && interval(next) > currentBackupAge {
		list = append(list, "lengthens the backup interval to more than a day")
	}

	const day = 24 * 60
	for _, rule := range []struct {
		name          string
		before, after uint32
		minutes       uint32 // of the period for which the rule keeps one backup
	}{
		{"latest", old.Keep, next.Keep, 0},
		{"daily", old.Days, next.Days, day},
		{"weekly", old.Weeks, next.Weeks, 7 * day},
		{"monthly", old.Months, next.Months, 30 * day},
	} {
		coveredBefore := uint64(rule.before) * uint64(max(rule.minutes, old.EveryMinutes))
		coveredAfter := uint64(rule.after) * uint64(max(rule.minutes, next.EveryMinutes))
		switch {
		case rule.after < rule.before:
			list = append(list, fmt.Sprintf("keeps %d %s backups instead of %d", rule.after, rule.name, rule.before))
		case coveredAfter < coveredBefore:
			list = append(list, "shortens the interval, so that the "+rule.name+" backups cover less time")
		}
	}
	return list
}

func interval(s *entity.BackupSchedule) time.Duration {
	return time.Duration(s.EveryMinutes) * time.Minute
}

// approveSchedule checks that a user may replace the schedule, whose revision next has. If the user is the second
// approver, it returns the command that uses up the request. If one is needed, it records the request and fails.
func (s *Service) approveSchedule(
	ctx context.Context, c *usecase.Call, user *entity.User, next *entity.BackupSchedule,
) ([]command.Command, error) {
	view := s.store.View()
	rule := nodes.DualControl(view, s.now().UnixMilli())
	if user == nil || rule.Satisfied(nil, user) {
		return nil, nil
	}
	if next.Revision != currentSchedule(view).Revision { // the comparison would be with another schedule
		return nil, fault.New(fault.Conflict, opBackup, "the backup schedule has changed; read it again")
	}

	weaker := weakenings(view, next)
	if len(weaker) == 0 {
		return nil, nil
	}

	consent := command.SetConsent{Request: scheduleRequestID(next), By: user.ID, At: rule.At}
	if rule.SatisfiedFor(consent.Request, nil, user) {
		consent.Use = true
		return []command.Command{consent}, nil
	}

	what := "a change that " + strings.Join(weaker, " and ")
	for _, r := range ScheduleRequests(view, rule.At) {
		if r.Request == consent.Request && r.By == user.ID {
			return nil, nodes.RepeatedRequestError(rule, user, what, r.Expiry())
		}
	}

	r := c.Begin(rbac.SetBackupSchedule)
	r.Resource = consent.Request
	r.Cause = "asked"
	if err := s.base.CommitAs(ctx, c, &r, user, consent); err != nil {
		return nil, err
	}
	return nil, nodes.SecondApproverError(rule, user, what, user.Name+" has requested it, and another operator must run "+
		"the same command or 'cryptoserve approval approve "+consent.Request+"' within 24 hours.")
}

// retentionOf returns the policy of a schedule. Under dual control, extra backups must not expire the others, because
// one user can create any number of them.
func (s *Service) retentionOf(schedule *entity.BackupSchedule) backupfile.Retention {
	keep := backupfile.Retention{
		Newest: int(schedule.Keep), Daily: int(schedule.Days), Weekly: int(schedule.Weeks), Monthly: int(schedule.Months),
	}

	rule := nodes.DualControl(s.store.View(), s.now().UnixMilli())
	needsApproval := func(o *entity.User) bool { return !o.Service && !rule.Satisfied(nil, o) }
	if slices.ContainsFunc(rule.Operators, needsApproval) {
		keep.Interval = interval(schedule)
	}
	return keep
}
