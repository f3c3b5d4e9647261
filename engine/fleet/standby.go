package fleet

import (
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// isStandby reports whether the given node is recorded as a standby.
func isStandby(view usecase.View, node string) bool {
	member := view.Member(node)
	return member != nil && member.Standby
}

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

// standbysOnOldDisk returns the names of the standbys that may still need master key generation m to decrypt their data
// directory, because they have not re-encrypted it under a later generation.
func standbysOnOldDisk(view usecase.View, m *entity.MasterKey) (names []string) {
	if m.Tenant != "" {
		return nil
	}
	for _, member := range view.Members() {
		moved := slices.ContainsFunc(view.MasterKeys(), func(later *entity.MasterKey) bool {
			h := later.Holder(member.ID)
			return later.Generation > m.Generation && later.Tenant == "" && h != nil && h.Covers
		})
		if member.Standby && member.Status == entity.MemberActive && !moved {
			names = append(names, memberName(member, member.ID))
		}
	}
	return names
}
