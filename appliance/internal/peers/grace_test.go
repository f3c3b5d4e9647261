package peers

import (
	"testing"
	"time"
)

func TestEndOfTheGraceKey(t *testing.T) {
	for name, c := range map[string]struct {
		period, outage time.Duration
		sealing, over  bool
	}{
		"healthy":                 {period: time.Hour},
		"within the grace period": {period: time.Hour, outage: time.Minute},
		"after the grace period":  {period: time.Hour, outage: time.Hour, over: true},
		"sealed":                  {period: time.Hour, sealing: true, over: true},
		"no grace period":         {over: true},
	} {
		grace := Grace{
			Period:    c.period,
			DownSince: func() (time.Time, bool) { return time.Now().Add(-c.outage), c.outage > 0 },
			Sealing:   func() bool { return c.sealing },
		}
		if grace.Over() != c.over {
			t.Errorf("%s: want Over() = %v", name, c.over)
		}
	}
}
