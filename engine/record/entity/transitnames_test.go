package entity

import (
	"testing"

	"cryptoserve/tools/dev/copytest"
	"cryptoserve/tools/dev/testenv"
)

func TestInheritSettingsLosesNoSetting(t *testing.T) {
	testenv.Convention(t)
	old := copytest.Filled[Context](t)

	var next Context
	next.InheritSettings(&old)

	// The exceptions belong to the key itself.
	copytest.RequireCopied(t, "engine/record/entity/transitnames.go", old, next,
		"Tenant", "Name", "Algorithm", "Format", "Derivation", "ActiveKey", "Versions", "CreatedAt", "MinimumVersion",
		"RotationDays", "Revision", "Transit", "MinimumFloor", "EarlierKeysExpire", "FormerName", "Reserved", "Stamps",
		"LookupKey", "ScheduleSet", "DisabledByManifest")
}
