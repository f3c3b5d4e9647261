package membership

import (
	"fmt"
	"strings"

	"cryptoserve/engine/usecase"
)

// missingGenerations returns the master key generations in use that a member has not reported to hold.
func missingGenerations(view usecase.View, node string) (missing []uint32) {
	for _, m := range view.MasterKeys() {
		if m.Live() && !m.Held(node) {
			missing = append(missing, m.Generation)
		}
	}
	return missing
}

// MissingKeys describes the keys that a standby's HSM lacks. It returns "" if none are known to be missing, or if the
// member is not a standby.
func (m *MemberInfo) MissingKeys() string {
	var parts []string
	for _, generation := range m.MissingGenerations {
		parts = append(parts, fmt.Sprintf("master key generation %d", generation))
	}
	if m.Status != nil && m.Status.UnusableKeys > 0 {
		parts = append(parts, fmt.Sprintf("%d of the resident and adopted key versions", m.Status.UnusableKeys))
	}
	return strings.Join(parts, ", ")
}
