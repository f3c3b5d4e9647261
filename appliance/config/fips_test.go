package config

import (
	"testing"

	"cryptoserve/engine/crypto/algs"
)

// The setup stores its answer for the FIPS mode even if that is the default.
func TestFIPSVariableRaisesTheModeFromSetup(t *testing.T) {
	for _, c := range []struct {
		stored, variable string
		want             algs.Mode
		conflicts        bool
	}{
		{stored: "disabled", variable: "enabled", want: algs.Enabled},
		{stored: "disabled", variable: "preferred", want: algs.Preferred},
		{stored: "preferred", variable: "enabled", want: algs.Enabled},
		{stored: "preferred", want: algs.Preferred},
		{stored: "preferred", variable: "disabled", want: algs.Enabled, conflicts: true},
		{stored: "enabled", variable: "preferred", want: algs.Enabled, conflicts: true},
	} {
		t.Setenv(fipsVariable, c.variable)
		config := nodeWith(t, "", `{"fips": {"mode": "`+c.stored+`"}}`)

		if got, err := config.FIPS.EffectiveMode(); got != c.want || (err != nil) != c.conflicts {
			t.Errorf("%+v: got %v and %v", c, got, err)
		}
	}
}

func TestSetupDefaultsKeepTheFIPSModeOfTheFile(t *testing.T) {
	t.Setenv(fipsVariable, "enabled")
	c := parse(t, "fips: {mode: enabled}\n")
	if _, err := c.ApplySetupDefaults(""); err != nil || c.FIPS.Mode != "enabled" {
		t.Errorf("got the mode %q and %v, want enabled", c.FIPS.Mode, err)
	}
}
