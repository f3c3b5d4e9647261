package finding

import (
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
)

const (
	adviceRaiseQuota  = "Have unused records deleted, or raise the quota with 'cryptoserve cluster settings set KEY=VALUE'."
	adviceMaxVersions = "A secret keeps every version unless it or its store sets max_versions."
)

// quotaAdvice explains the resources that fill up with age.
var quotaAdvice = map[string]string{
	entity.QuotaKeyVersions:    "Destroyed key versions count until their context is deleted, so destroying them frees nothing.",
	entity.QuotaSecretVersions: adviceMaxVersions,
	entity.QuotaSecretBytes:    adviceMaxVersions,

	entity.CapMasterKeys: "At the limit of master key generations, no master key can be rotated, even in an emergency. " +
		"Find unused generations with 'cryptoserve cluster master-key', and retire them.",
	entity.CapMasterKeyNumbers: "Generation numbers are never reused, so rotate master keys less often.",
	entity.CapVersionsPerKey: "A key cannot rotate at its limit of versions, which includes destroyed ones. Move its " +
		"clients to a new key, then disable it.",
	entity.CapResidentKeys: "Resident keys cannot rotate at resident_key_limit. Destroy unused versions, or have an owner " +
		"raise it in the tenant's settings. A value above the default also requires the operator role.",
	entity.CapAuditLogs: "The cluster records no checkpoints for a node's audit logs beyond the limit. Replace the node.",
}

// CheckQuotas returns a finding for the quotas and lifetime caps that are nearly full. It names no tenant and no amount,
// because unauthenticated callers see it.
func CheckQuotas(usage []entity.QuotaUsage) []Finding {
	var names []string
	steps := []string{"Run 'cryptoserve cluster settings show' for the usage and the tenant."}
	advise := func(step string) {
		if step != "" && !slices.Contains(steps, step) {
			steps = append(steps, step)
		}
	}

	for _, u := range usage {
		if !u.NearlyFull() {
			continue
		}

		names = append(names, u.Name())
		advise(quotaAdvice[u.Resource])
		if u.Scope != "" {
			advise(adviceRaiseQuota)
		}
	}
	if len(names) == 0 {
		return nil
	}

	return []Finding{{
		"quota-nearly-full", "These quotas are at least 80% full: " + strings.Join(names, ", ") + ".", strings.Join(steps, " "),
	}}
}
