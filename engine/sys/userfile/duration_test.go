package userfile

import (
	"testing"
	"time"

	"cryptoserve/engine/sys/timetext"
)

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "0d": 0, "400d": 400 * day, "1d12h": 36 * time.Hour, "1.5d": 36 * time.Hour, "-1d1h": -25 * time.Hour,
		"13m": 13 * time.Minute, "9600h0m0s": 400 * day,
	} {
		if got, err := Duration(text); err != nil || got != want {
			t.Errorf("%s: got %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "d", "400", "13mo", "1y", "7days", "1h1d", "1d-1h", "--1d", "1d1d", "106752d"} {
		if got, err := Duration(text); err == nil {
			t.Errorf("%q was read as %v", text, got)
		}
	}
}

func TestDurationForms(t *testing.T) {
	for d, want := range map[time.Duration][3]string{
		time.Second:      {"1s", "1 second", "<1 minute"},
		90 * time.Second: {"1m30s", "1 minute 30 seconds", "1 minute"},
		36 * time.Hour:   {"36h", "1 day 12 hours", "36 hours"},
		71 * time.Hour:   {"71h", "2 days 23 hours", "2 days"},
		400 * day:        {"400d", "400 days", "400 days"},
	} {
		if got := [3]string{FormatDuration(d), timetext.Exact(d), RoundedDuration(d)}; got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
}
