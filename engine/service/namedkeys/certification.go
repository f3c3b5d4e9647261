package namedkeys

import (
	"fmt"

	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// signingWarnings describes how a key's active version affects its rotations and its older versions.
func signingWarnings(tenant usecase.TenantView, o *keys.NamedKey, versions []*keys.Version) (warnings []string) {
	if o == nil || o.Purpose != keys.PurposeSign {
		return nil
	}

	active := tenant.Version(o.ActiveKey)
	if active.HoldsSchedule(tenant) {
		warnings = append(warnings, fmt.Sprintf("version %d of %s is not certified, so a requested rotation stops it; "+
			"scheduled rotations wait until it is certified or withdrawn", active.Number, o.Name))
	}

	if active != nil && active.StopsOlderVersions() {
		for _, v := range o.OlderSigners(versions) {
			warnings = append(warnings, fmt.Sprintf("certified version %d of %s cannot sign while version %d is %s; "+
				"it signs again after a rotation, unless you withdraw it", v.Number, o.Name, active.Number, active.State))
		}
	}
	return warnings
}
