package tenants

import (
	"fmt"
	"slices"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
	"cryptoserve/engine/users"
)

// Providers returns the login providers that name a tenant: the IDs of those in the cluster settings, and the names of
// the other ones in running, which has this node's providers by name. It adds the IDs of the workload discovery entries
// that the tenant relies on. The caller has read the tenant's settings.
func (s *Service) Providers(tenant string, running map[string]users.ProviderRules) (list []string) {
	view := s.store.View()
	t := view.Tenant(tenant).Record()
	if t == nil {
		return nil
	}
	var values clustersettings.Values
	if record := view.ClusterSettings(); record != nil {
		values, _ = clustersettings.Decode(record.Values) // the nodes cannot use such values either
	}
	listed := map[string]bool{}
	for _, a := range values.Admissions() {
		if a.Tenant == t.Name || a.Issuer != "" && usesDiscovery(view, tenant, a.Issuer) {
			list, listed[a.Part] = append(list, a.ID), true
		}
	}
	for name, rules := range running {
		if rules.Tenant == t.Name && !listed[clustersettings.Part(clustersettings.KeyProviders, name)] {
			list = append(list, name)
		}
	}
	slices.Sort(list)
	return list
}

// usesDiscovery reports whether a tenant trusts the keys that the nodes fetch from the issuer at a URL.
func usesDiscovery(view usecase.View, tenant, url string) bool {
	for issuer := range view.IssuersOf(url) {
		if issuer.Tenant == tenant && issuer.UsesDiscovery() {
			return true
		}
	}
	return false
}

// resolveAllowedProviders keeps the stored list if the request omits it, so that an older client cannot reset it.
func (s *Service) resolveAllowedProviders(now, next *entity.Settings) error {
	invalid := func(id string) bool { return !clustersettings.ValidAdmissionID.MatchString(id) }
	switch list := next.AllowedProviders; {
	case list == nil:
		next.AllowedProviders = now.AllowedProviders
	case len(list) > 0 && !s.store.View().Cluster().Since6():
		return fault.New(fault.Conflict, "engine.settings", "allowed_providers requires cluster protocol version 6; "+
			"ask an operator to upgrade every node and run 'cryptoserve cluster finalise 6'")
	case len(list) > entity.MaxAllowedProviders || slices.ContainsFunc(list, invalid):
		return fault.BadField("allowed_providers", fmt.Sprintf("must list at most %d provider IDs, each in the form "+
			"NAME/HOSTS/ROLES/DIGEST; ask the operator for the ID", entity.MaxAllowedProviders))
	}
	return nil
}
