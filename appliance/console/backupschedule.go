package console

import (
	"cmp"
	"strconv"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/userfile"
)

const minutesPerHour = 60

// initialSchedule holds the form's values if no schedule exists: no scheduled backups, and defaults for the rest.
var initialSchedule = wire.BackupSchedule{RehearseMinutes: 24 * minutesPerHour, Keep: 24}

func scheduleFields(v *request, _ string) ([]field, error) {
	s, err := readEdited(v, v.api.BackupSchedule)
	if err != nil {
		return nil, err
	}
	target, err := backupTargetField(v, s.Target)
	if err != nil {
		return nil, err
	}

	scheduled := s.Keep > 0 // a saved schedule keeps at least one backup
	everyHelp := "For example 30m, 6h or 7d. 0 disables scheduled backups."
	if !scheduled {
		s = initialSchedule
		everyHelp += " No schedule exists yet, so the other fields show defaults."
	}
	kept := func(name, label string, value uint32, help string) field {
		f := field{Name: name, Label: label, Kind: numberField, Value: strconv.Itoa(int(value)), Help: help}
		if scheduled {
			f.Retained = f.Value
		}
		return f
	}

	return []field{
		intervalField("every", "Backup interval", s.EveryMinutes, everyHelp),
		target,
		intervalField("rehearse", "Restore rehearsal interval", s.RehearseMinutes, "A rehearsal tests whether the latest "+
			"backup can be restored, and is the only check that detects silent corruption. 0 disables rehearsals."),
		kept("keep", "Latest backups to keep", s.Keep, "Must be at least 1."),
		kept("days", "Daily backups to keep", s.Days, ""),
		kept("weeks", "Weekly backups to keep", s.Weeks, ""),
		kept("months", "Monthly backups to keep", s.Months, ""),
	}, nil
}

// intervalField shows an interval without rounding it, in the syntax of the CLI.
func intervalField(name, label string, minutes uint32, help string) field {
	f := field{Name: name, Label: label, Kind: textField, Required: true, Help: help}

	switch {
	case minutes == 0:
		f.Value = "0"
	case minutes%minutesPerHour == 0:
		f.Value = strconv.Itoa(int(minutes/minutesPerHour)) + "h"
	default:
		f.Value = strconv.Itoa(int(minutes)) + "m"
	}
	return f
}

// interval parses an intervalField, and returns its minutes.
func (f formValues) interval(name string) (uint32, error) {
	d, err := userfile.Duration(f.text(name))
	minutes := d / time.Minute

	inRange := minutes >= 0 && minutes <= entity.BackupMinutesMax
	if err != nil || d%time.Minute != 0 || !inRange {
		return 0, &fieldError{name, "must be 0, or whole minutes with a unit, such as 30m, 6h or 7d, up to one year"}
	}
	return uint32(minutes), nil //nolint:gosec // the range was checked
}

// count parses a number of backups.
func (f formValues) count(name string) (uint32, error) {
	n, err := f.number(name)
	return uint32(n), err //nolint:gosec // formValues.number checks the range
}

// positiveCount is like count, but rejects 0, which the node would replace with its default.
func (f formValues) positiveCount(name string) (uint32, error) {
	n, err := f.count(name)
	if err == nil && n == 0 {
		return 0, &fieldError{name, "must be at least 1"}
	}
	return n, err
}

func setSchedule(v *request, _ string, f formValues) (outcome, error) {
	s, err := readEdited(v, v.api.BackupSchedule)
	if err != nil {
		return outcome{}, err
	}

	read := func(parse func(string) (uint32, error), name string) uint32 {
		value, invalid := parse(name)
		err = cmp.Or(err, invalid)
		return value
	}

	before := s
	s.Target = f.text("target")
	s.EveryMinutes = read(f.interval, "every")
	s.RehearseMinutes = read(f.interval, "rehearse")
	s.Keep = read(f.positiveCount, "keep")
	s.Days = read(f.count, "days")
	s.Weeks = read(f.count, "weeks")
	s.Months = read(f.count, "months")
	if err != nil {
		return outcome{}, err
	}

	if before.Keep == 0 { // a saved schedule keeps at least one backup
		before = initialSchedule
		before.Target = s.Target
	}
	if s == before {
		return notDone("The backup schedule is unchanged."), nil
	}

	saved, err := v.api.SetBackupSchedule(v.ctx, s)
	if err == nil {
		return done("The backup schedule was saved. Frequency: %s. Retention: %s.", formatInterval(saved.EveryMinutes),
			formatRetention(&saved)), nil
	}
	return awaitingRequest(v, err, func(r *wire.ClusterRequest) bool { return r.Schedule != nil && *r.Schedule == s })
}
