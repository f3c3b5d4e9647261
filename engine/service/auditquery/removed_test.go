package auditquery

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/audit/archive"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/record/entity"
)

func TestUnarchivedTail(t *testing.T) {
	t.Parallel()
	l := removedLog{AuditLog: &entity.AuditLog{Origin: checkpoint.Origin("c", "n"), Size: 9, At: 5000}}
	early := archive.End{Last: 6, Time: time.Unix(3, 0)}
	for name, tt := range map[string]struct {
		end      archive.End
		from, to time.Time
		text     string
		known    bool
	}{
		"clean stop":        {end: archive.End{Last: 9, Stopped: true}},
		"crash":             {end: archive.End{Last: 9}, text: "its last shutdown"},
		"behind":            {end: early, text: "records 7 to 9", known: true},
		"never archived":    {text: "records 1 to 9", known: true},
		"unproven":          {end: archive.End{Last: 9, Unproven: true}, text: "after record 9", known: true},
		"nothing to check":  {from: time.Unix(6, 0), text: "records 1 to 9", known: true},
		"restart and crash": {end: archive.End{Last: 6, Stopped: true}, from: time.Unix(6, 0), text: "its last shutdown"},
		"after the period":  {end: early, to: time.Unix(2, 0)},
		"before the period": {end: early, from: time.Unix(6, 0), text: "its last shutdown"},
	} {
		text, known := l.tail(tt.end, tt.from, tt.to)
		if known != tt.known || !strings.Contains(text, tt.text) || (text == "") != (tt.text == "") {
			t.Errorf("%s: got %q, %t, want %q, %t", name, text, known, tt.text, tt.known)
		}
	}

	l.forced = true
	if text, _ := l.tail(archive.End{Last: 9, Stopped: true}, time.Time{}, time.Time{}); text == "" {
		t.Error("after a forced new cluster, a clean stop passes for the node's last")
	}
}
