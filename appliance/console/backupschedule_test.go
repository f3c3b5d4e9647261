package console

import (
	"net/url"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

func TestScheduleForm(t *testing.T) {
	for _, c := range []struct {
		stored          wire.BackupSchedule
		every, rehearse string
	}{
		{wire.BackupSchedule{}, "0", "24h"},
		{wire.BackupSchedule{EveryMinutes: 30, RehearseMinutes: 90, Keep: 1}, "30m", "90m"},
		{wire.BackupSchedule{EveryMinutes: 60, Keep: 1}, "1h", "0"},
	} {
		s := newProcedureSite(t)
		s.responses["backup-schedule"] = c.stored

		form := s.open("/console/do/backup-schedule/", nil, exampleLabel)
		every := s.find(form, `name="every" type="text" value="([^"]*)`)
		rehearse := s.find(form, `name="rehearse" type="text" value="([^"]*)`)
		if every != c.every || rehearse != c.rehearse {
			t.Errorf("%+v: got the intervals %s and %s, want %s and %s", c.stored, every, rehearse, c.every, c.rehearse)
		}
	}
}

func TestIntervalsAreSavedAsShown(t *testing.T) {
	parse := func(text string) (uint32, error) { return formValues{url.Values{"every": {text}}}.interval("every") }

	for _, minutes := range []uint32{0, 1, 30, 60, 90, 1440, entity.BackupMinutesMax} {
		shown := intervalField("every", "", minutes, "").Value
		if got, err := parse(shown); got != minutes || err != nil {
			t.Errorf("%d minutes are shown as %s, and saved as %d, %v", minutes, shown, got, err)
		}
	}

	for _, text := range []string{"", "24", "90s", "-1h", "367d", "soon"} {
		if got, err := parse(text); err == nil {
			t.Errorf("%q: got %d minutes, want an error", text, got)
		}
	}
}

func TestScheduleFormReportsTheFirstInvalidField(t *testing.T) {
	const path = "/console/do/backup-schedule/"
	s := newProcedureSite(t)

	form := s.plan(s.open(path, nil, ""))
	form.Set("every", "24")
	form.Set("rehearse", "1d")
	form.Set("keep", "many")

	s.open(path, form, "Backup interval must be 0, or whole minutes with a unit")
}
