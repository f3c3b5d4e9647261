package impact

import (
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
)

// planDeleteIssuer returns the effects of removing the trusted issuer with the given name.
func planDeleteIssuer(f *Facts, name string) (*Plan, error) {
	issuer := f.Tenant.IssuerNamed(name)
	if issuer == nil {
		return nil, notFound("issuer")
	}
	var applications []string
	for _, b := range f.Tenant.IssuerBindings(issuer.ID) {
		applications = append(applications, b.Application)
	}
	slices.Sort(applications)
	return newPlan(issuer.Name, effect("Every node immediately rejects the tokens that %s signs for audience %s. The "+
		"issuer's bindings are deleted, which affects %s.", issuer.Issuer, issuer.Audience,
		countAndList(slices.Compact(applications), "application", "applications"))), nil
}

// planDeleteBinding returns the effects of removing a workload binding. target has the form [APPLICATION/]BINDING.
func planDeleteBinding(f *Facts, target string) (*Plan, error) {
	b := f.Tenant.Binding(target[strings.IndexByte(target, '/')+1:])
	if b == nil {
		return nil, notFound("binding")
	}
	return newPlan(b.ID, effect("Every node immediately stops accepting tokens with subject %s for application %s, "+
		"unless another binding matches them.", b.Subject, b.Application)), nil
}

// bindingEffects warns that revoking an application's tokens also deletes its workload bindings.
func (f *Facts) bindingEffects(a *entity.Application) []Effect {
	var subjects []string
	for _, b := range f.Tenant.ApplicationBindings(a.ID) {
		subjects = append(subjects, b.Subject)
	}
	if len(subjects) == 0 {
		return nil
	}
	return []Effect{effect("Workloads lose access until they are bound again: this deletes %s.",
		countAndList(subjects, "binding", "bindings"))}
}

// certificateOnlyEffects describes what an application loses if a rotation leaves it with only a certificate.
func (f *Facts) certificateOnlyEffects(a *entity.Application) []Effect {
	bindings := len(f.Tenant.ApplicationBindings(a.ID))
	if a.CertificateOnly() || bindings+len(a.ClientKeys) == 0 {
		return nil
	}
	return []Effect{effect("If you register a certificate and no signing key, this deletes all of the application's " +
		"client keys and workload bindings.")}
}
