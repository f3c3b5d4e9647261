package main

import (
	"errors"
	"time"

	"cryptoserve/engine/sys/userfile"
)

// lookback is a flag value for a period that ends now, such as 7d or 48h.
type lookback time.Duration

func (p *lookback) String() string {
	if *p == 0 {
		return "0" // pflag omits this default from the help
	}
	return userfile.FormatDuration(time.Duration(*p))
}

// Type implements pflag.Value.
func (*lookback) Type() string { return "duration" }

// Set implements pflag.Value.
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

// since returns the start of the period in RFC 3339 format.
func (p *lookback) since() string {
	return time.Now().Add(-time.Duration(*p)).UTC().Format(time.RFC3339)
}
