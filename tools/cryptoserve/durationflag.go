package main

import (
	"github.com/spf13/pflag"

	"cryptoserve/engine/sys/userfile"
)

// durationValue is a duration flag that accepts the same syntax as the configuration file, including days (7d).
type durationValue struct{ pflag.Value }

// Set implements pflag.Value.
func (v durationValue) Set(text string) error {
	d, err := userfile.Duration(text)
	if err != nil {
		return err
	}
	return v.Value.Set(d.String())
}

// acceptDays makes every duration flag in flags accept days, as in 7d.
func acceptDays(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "duration" {
			f.Value = durationValue{f.Value}
		}
	})
}
