package applications

import (
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// openBindings returns a tenant's stored bindings that any account at a public issuer can use.
func openBindings(tenant usecase.TenantView) (list []*entity.WorkloadBinding) {
	for issuer := range tenant.IssuersIn(entity.Span{}) {
		if !entity.IsPublicIssuer(issuer.Issuer) {
			continue
		}

		for _, b := range tenant.IssuerBindings(issuer.ID) {
			if entity.CheckBindingOwner(issuer.Issuer, b.Subject, b.Claims) != nil {
				list = append(list, b)
			}
		}
	}
	return list
}

// HasOpenBindings reports whether any enabled tenant has a binding that any account at a public issuer can use.
func (s *Service) HasOpenBindings() bool {
	view := s.store.View()
	for _, t := range view.Tenants() {
		if t.Status == entity.Enabled && len(openBindings(view.Tenant(t.ID))) > 0 {
			return true
		}
	}
	return false
}

// OpenBindings describes each such binding in an administrator's tenant. It returns nil for any other caller.
func (s *Service) OpenBindings(caller string) (list []string) {
	view := s.store.View()
	admin := view.User(caller)
	if admin == nil || !admin.Administers() {
		return nil
	}

	tenant := view.Tenant(admin.Tenant)
	for _, b := range openBindings(tenant) {
		list = append(list, b.ID+" ("+b.Subject+" as "+tenant.Application(b.Application).Name+")")
	}
	return list
}
