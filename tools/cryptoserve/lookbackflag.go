package main

import (
	"errors"
	"strconv"
	"time"

	"cryptoserve/engine/sys/userfile"
)

// lookback is the value of an option for how long ago something begins: 7d, or as Go writes it, 48h.
type lookback time.Duration

func (p *lookback) String() string {
	const day = 24 * time.Hour
	switch d := time.Duration(*p); {
	case d == 0:
		return "0" // which the help does not show
	case d%day == 0:
		return strconv.Itoa(int(d/day)) + "d"
	default:
		return d.String()
	}
}

// Type is what the help calls it.
func (*lookback) Type() string { return "duration" }

// Set reads it.
func (p *lookback) Set(text string) error {
	d, err := userfile.Duration(text)
	if err != nil {
		return err
	}
	if d < 0 {
		return errors.New("the duration must not be negative")
	}
	*p = lookback(d)
	return nil
}

// since returns the time that lies so long back, as the API reads it.
func (p *lookback) since() string {
	return time.Now().Add(-time.Duration(*p)).UTC().Format(time.RFC3339)
}
