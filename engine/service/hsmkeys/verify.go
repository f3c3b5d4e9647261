package hsmkeys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

const (
	// maxChecksPerRound is the maximum number of keys that one call of VerifyHSMKeys tests.
	maxChecksPerRound = 64
	// maxKeysInFinding is the maximum number of keys that the hsm-key-unusable finding lists.
	maxKeysInFinding = 5
)

// VerifyHSMKeys tests some of the resident, migrated and adopted keys on this node and updates the result of
// UnusableKeysFinding. It starts with up to half a round of keys that failed before, so that a repair shows quickly, and
// continues with the keys that have waited longest.
func (s *Service) VerifyHSMKeys(ctx context.Context) {
	state := &s.resident
	state.verifying.Lock()
	defer state.verifying.Unlock()
	view := s.store.View()
	failed, checked := map[string]string{}, map[string]uint64{}
	for _, f := range s.failedVersions(view) {
		failed[f.version.ID] = f.problem
	}
	var retry, others []*keys.Version
	for _, v := range s.verifiedVersions(view) {
		checked[v.ID] = state.checked[v.ID]
		if failed[v.ID] != "" {
			retry = append(retry, v)
		} else {
			others = append(others, v)
		}
	}
	state.checked = checked
	oldestFirst := func(a, b *keys.Version) int { return cmp.Compare(checked[a.ID], checked[b.ID]) }
	slices.SortStableFunc(retry, oldestFirst)
	slices.SortStableFunc(others, oldestFirst)
	half := min(len(retry), maxChecksPerRound/2)
	round := slices.Concat(retry[:half], others, retry[half:])
	for _, v := range round[:min(len(round), maxChecksPerRound)] {
		// A check drops the key's cached handle, and the lookup would have to wait for the generation.
		if !v.Adopted() && s.AwaitsKeygen() {
			continue
		}
		check, cancel := context.WithTimeout(ctx, s.base.Timeout(keyCheckTimeout))
		err := s.checkLocalKey(check, v)
		cancel()
		if ctx.Err() != nil {
			break
		}
		state.checks++
		checked[v.ID] = state.checks
		switch {
		case err == nil:
			delete(failed, v.ID)
		case !v.Adopted() && errors.Is(err, fault.HSMUnavailable):
			// An outage of the main HSM has its own finding and reveals nothing about the key.
		default:
			if failed[v.ID] == "" {
				s.log.Error("HSM key failed verification", "tenant", v.Tenant, "key", v.KeyName, "key_id", v.ID, "error", err)
			}
			failed[v.ID] = describeProblem(err)
		}
	}
	state.failed.Store(&failed)
}

// verifiedVersions returns the key versions that depend on an object in this node's HSMs. It omits versions that are
// scheduled for destruction, so that scheduling the destruction of a lost key clears the finding.
func (s *Service) verifiedVersions(view usecase.View) []*keys.Version {
	return slices.DeleteFunc(view.HSMProtectedVersions(), func(v *keys.Version) bool {
		return v.DestroyAt != 0 || !v.HSMOnly() && !s.resident.keepsKeys
	})
}

// failedVersion is a key version that failed its latest verification.
type failedVersion struct {
	version *keys.Version
	problem string
}

// failedVersions returns the key versions that failed their latest verification and are still needed, sorted by ID.
func (s *Service) failedVersions(view usecase.View) (list []failedVersion) {
	failed := s.resident.failed.Load()
	if failed == nil || len(*failed) == 0 {
		return nil
	}
	for _, v := range s.verifiedVersions(view) {
		if problem := (*failed)[v.ID]; problem != "" {
			list = append(list, failedVersion{v, problem})
		}
	}
	slices.SortFunc(list, func(a, b failedVersion) int { return cmp.Compare(a.version.ID, b.version.ID) })
	return list
}

// UnusableKeyCount returns the number of key versions that UnusableKeysFinding reports.
func (s *Service) UnusableKeyCount() int { return len(s.failedVersions(s.store.View())) }

// UnusableKeysFinding returns a finding if this node cannot use some resident, migrated or adopted keys, and nil
// otherwise. It does not call the HSM. Findings are public, so it identifies keys by HSM label or store. Operators get
// the tenant and key names from HSMKeys.
func (s *Service) UnusableKeysFinding() *nodes.Problem {
	failed := s.failedVersions(s.store.View())
	if len(failed) == 0 {
		return nil
	}
	var names []string
	for _, f := range failed[:min(len(failed), maxKeysInFinding)] {
		if k, ok := keys.ParseAdopted(f.version.Wrapped); ok {
			names = append(names, "an adopted key in store "+k.Store)
		} else {
			names = append(names, keys.ResidentLabel(f.version.Wrapped))
		}
	}
	list := strings.Join(names, ", ")
	if more := len(failed) - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return &nodes.Problem{
		Code:   "hsm-key-unusable",
		Detail: "Some keys in this node's HSM are missing, replaced or unusable: " + list + ".",
		NextStep: "Run 'cryptoserve cluster hsm-keys' to see the key names and causes. Restore the keys with the HSM " +
			"vendor's tools, or destroy the key versions if they are lost.",
	}
}
