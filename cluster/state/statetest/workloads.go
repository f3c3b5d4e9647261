package statetest

import (
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// NewIssuer returns a tenant's trusted issuer, whose audience is the tenant's ID.
func NewIssuer(tenant string) command.CreateIssuer {
	return command.CreateIssuer{Issuer: entity.WorkloadIssuer{
		ID: "issuer-" + tenant, Tenant: tenant, Name: "k8s", Issuer: "https://k8s.example.org", Audience: tenant,
		Keys: []entity.IssuerKey{{ID: "k1", PublicKey: Fill(44, 1)}}, CreatedAt: 20, UpdatedAt: 20,
	}}
}

// NewBinding returns a binding of the issuer from NewIssuer to the tenant's application.
func NewBinding(tenant, name, subject string) command.CreateBinding {
	return command.CreateBinding{Binding: entity.WorkloadBinding{
		ID: "binding-" + name, Tenant: tenant, Application: AppID(tenant), Issuer: "issuer-" + tenant, Subject: subject,
		CreatedAt: 20,
	}}
}
