package main

import (
	"errors"
	"strconv"
	"time"

	"cryptoserve/engine/sys/userfile"
)

// timeAgo is the value of an option for how long ago something begins: 7d, or as Go writes it, 48h.
type timeAgo time.Duration

func (p *timeAgo) String() string {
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
func (*timeAgo) Type() string { return "duration" }

// Set reads it.
func (p *timeAgo) Set(text string) error {
	d, err := userfile.Duration(text)
	if err != nil {
		return err
	}
	if d < 0 {
		return errors.New("the duration must not be negative")
	}
	*p = timeAgo(d)
	return nil
}

// ago returns the time that lies so long back, as the API reads it.
func (p *timeAgo) ago() string { return time.Now().Add(-time.Duration(*p)).UTC().Format(time.RFC3339) }
