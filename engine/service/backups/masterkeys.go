package backups

import (
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
)

// maxKeysListed limits how many dependent keys are named in the report on a missing master key generation.
const maxKeysListed = 100

// missingMasterKeys describes each master key generation of a backup that this node's HSM lacks, with its tenant and
// the keys that depend on it.
func (s *Service) missingMasterKeys(state LoadedState) (missing []string) {
	for _, m := range state.MasterKeys() {
		if !m.Live() {
			continue
		}
		problem := s.masterKeyProblem(m)
		if problem == "" {
			continue
		}
		tenant, names := state.Dependents(m)
		if len(names) == 0 && s.retiredSinceBackup(m) {
			continue
		}
		owner := "the cluster"
		if m.Tenant != "" {
			owner = "tenant " + tenant
		}
		effect := "no key in the backup depends on it"
		if len(names) > 0 {
			effect = "keys that depend on it: " + strings.Join(names[:min(len(names), maxKeysListed)], ", ")
		}
		if more := len(names) - maxKeysListed; more > 0 {
			effect += fmt.Sprintf(" and %d more", more)
		}
		missing = append(missing, fmt.Sprintf("master key generation %d of %s (check value %s) %s; %s",
			m.Generation, owner, nodes.FormatKCV(m.Check.Master), problem, effect))
	}
	return missing
}

// awaitsMasterKey reports whether this node lacks a cluster master key that another member holds, as it does right after
// it has joined. It then cannot tell whether a backup is readable.
func (s *Service) awaitsMasterKey() bool {
	view := s.store.View()
	return slices.ContainsFunc(view.MasterKeys(), func(m *entity.MasterKey) bool {
		lacks := m.Live() && m.Tenant == "" && !slices.Contains(s.keys.Held(), m.Generation)
		return lacks && slices.ContainsFunc(view.Members(), func(other *entity.Member) bool {
			return other.ID != s.nodes.ID && other.Status == entity.MemberActive && m.Held(other.ID)
		})
	})
}

// masterKeyProblem returns why this node's HSM cannot provide master key generation m, or "" if it can.
func (s *Service) masterKeyProblem(m *entity.MasterKey) string {
	if !slices.Contains(s.keys.Held(), m.Generation) {
		return "is missing from the HSM"
	}
	if s.masterKeys != nil {
		if check := s.masterKeys.MasterKeys()[m.Generation]; !check.Equal(&m.Check) {
			return "is missing from the HSM, which holds a different key under the same label"
		}
	}
	return ""
}

// retiredSinceBackup reports whether master key generation m was in use when the backup was created but has since been
// retired by this cluster.
func (s *Service) retiredSinceBackup(m *entity.MasterKey) bool {
	return slices.ContainsFunc(s.store.View().MasterKeys(), func(now *entity.MasterKey) bool {
		return now.Generation == m.Generation && now.RetiredAt != 0
	})
}
