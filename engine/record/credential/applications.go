package credential

import (
	"cmp"

	"cryptoserve/engine/record/directory"
)

const (
	revokeSigned = "cryptoserve app revoke APP-ID"
	revokeOpaque = "cryptoserve app token revoke APP-ID TOKEN-ID"
	rotateKey    = "cryptoserve app rotate APP-ID --public-key FILE"
	renewKey     = "cryptoserve kmip renew APP-ID --new-key, or cryptoserve app rotate APP-ID --certificate FILE"
	setKeys      = "cryptoserve issuer set-keys NAME --jwks FILE"
)

// The credentials of applications.
var (
	// AccessToken stands for all tokens that were signed with an application's key so far, because they are not stored.
	// One that was issued with a refresh token also ends with that.
	AccessToken = &Kind{
		Name: "access tokens of applications", Class: OfApplication, Revoke: revokeSigned, label: applicationLabel,
		list: perApplication(func(a *directory.Application, add func(Credential)) {
			add(of(a, a, "", until(directory.NoExpiry, len(a.PublicKey) > 0)))
		}),
	}
	// RefreshToken is a family of refresh tokens. It keeps its issuer when the holder refreshes it.
	RefreshToken = &Kind{
		Name: "refresh tokens and their access tokens", Class: OfApplication, label: applicationLabel,
		Revoke: revokeSigned, Replace: "cryptoserve app rotate APP-ID --out-dir DIR",
		list: refreshTokens,
		parents: func(_ *scope, c *Credential) []Credential {
			if k := c.Application.ClientKey(c.Record.(*directory.RefreshFamily).ClientKey); k != nil {
				return []Credential{clientKey(c.Application, k).as(ClientKey)}
			}
			return nil
		},
	}
	ClientKey = &Kind{
		Name: "client keys", Class: OfApplication,
		Revoke: "cryptoserve app client-key remove APP-ID KEY-ID", Replace: "cryptoserve app client-key add APP-ID",
		list: perApplication(func(a *directory.Application, add func(Credential)) {
			for i := range a.ClientKeys {
				add(clientKey(a, &a.ClientKeys[i]))
			}
		}),
		label: func(s *scope, c *Credential) string {
			return c.Record.(*directory.ClientKey).ID + " of " + applicationLabel(s, c)
		},
	}
	// SigningKey is a key that the application holds. A key that the appliance stores is not a credential, because no
	// caller can obtain it.
	SigningKey = &Kind{
		Name: "self-managed signing keys", Class: OfApplication, ownKey: true, Revoke: rotateKey, Replace: rotateKey, label: applicationLabel,
		list: perApplication(func(a *directory.Application, add func(Credential)) {
			if len(a.PublicKey) > 0 && len(a.SealedKey) == 0 {
				add(of(a, a, cmp.Or(a.KeyIssuedBy, Unknown), directory.NoExpiry))
			}
		}),
	}
	// Certificate stands for every certificate for the registered key, on REST, the Vault-compatible API and KMIP.
	Certificate = &Kind{
		Name: "client certificates", Class: OfApplication, ownKey: true, Revoke: renewKey, Replace: renewKey, label: applicationLabel,
		list: perApplication(func(a *directory.Application, add func(Credential)) {
			if len(a.Certificate) > 0 {
				add(certificate(a))
			}
		}),
	}
	OpaqueToken = &Kind{
		Name: "opaque tokens", Class: OfApplication, Revoke: revokeOpaque, Replace: "cryptoserve app token create APP-ID",
		list: tokens(directory.TokenIssued), label: tokenLabel,
	}
	SecretID = &Kind{
		Name: "AppRole secret IDs", Class: OfApplication, Revoke: revokeOpaque, Replace: "cryptoserve app token create APP-ID --approle",
		list: tokens(directory.TokenSecretID), label: tokenLabel,
	}
	Binding = &Kind{
		Name: "workload bindings", Class: OfApplication,
		Revoke: "cryptoserve app unbind BINDING", Replace: "cryptoserve app bind APP-ID --issuer NAME --subject TEXT",
		list: func(s *scope, add func(Credential)) {
			if s.application != nil {
				for _, b := range s.tenant.ApplicationBindings(s.application.ID) {
					add(binding(s.application, b))
				}
				return
			}
			for i := range s.tenant.IssuersIn(directory.Span{}) {
				for _, b := range s.tenant.IssuerBindings(i.ID) {
					add(binding(s.tenant.Application(b.Application), b))
				}
			}
		},
		label: func(s *scope, c *Credential) string {
			b := c.Record.(*directory.WorkloadBinding)
			return b.Subject + " from " + s.tenant.Issuer(b.Issuer).Name + " as " + b.Application + " (" + b.ID + ")"
		},
	}
)

// The tokens from logins to the Vault-compatible API. They change too often to be listed individually.
var (
	AppRoleLogin = loginKind("AppRole", directory.TokenAppRole, func(s *scope, a *directory.Application, id string) []Credential {
		return []Credential{token(s, a, s.tenant.OpaqueToken(a.ID, id)).as(SecretID)}
	})
	CertificateLogin = loginKind("certificate", directory.TokenCertificate, func(_ *scope, a *directory.Application, _ string) []Credential {
		return []Credential{certificate(a).as(Certificate)}
	})
	WorkloadLogin = loginKind("workload", directory.TokenWorkload, func(s *scope, a *directory.Application, id string) []Credential {
		b := s.tenant.Binding(id)
		i, kind := s.tenant.Issuer(b.Issuer), IssuerKeys
		if i.UsesDiscovery() {
			kind = DiscoveredKeys
		}
		return []Credential{binding(a, b).as(Binding), issuer(i).as(kind)}
	})
)

// ChildToken is a token that another token created. Whatever ends its first ancestor also ends it.
var ChildToken = &Kind{
	Name: "Vault child tokens", Class: OfApplication, list: tokens(directory.TokenChild), label: applicationLabel,
	parents: func(s *scope, c *Credential) []Credential {
		root := c.Record.(*directory.OpaqueToken).Root(s.tenant)
		return []Credential{token(s, c.Application, root).as(rootKinds[root.Kind])}
	},
}

var rootKinds = map[directory.TokenKind]*Kind{
	directory.TokenIssued: OpaqueToken, directory.TokenAppRole: AppRoleLogin,
	directory.TokenCertificate: CertificateLogin, directory.TokenWorkload: WorkloadLogin,
}

// The keys with which trusted issuers sign the tokens of workloads. Their issuer is the user who supplied the keys or
// selected discovery.
var (
	IssuerKeys = &Kind{
		Name: "static keys of trusted issuers", Class: Trust, Revoke: setKeys, Replace: setKeys, label: issuerLabel,
		list: issuers(func(i *directory.WorkloadIssuer) bool { return len(i.Keys) > 0 }),
	}
	DiscoveredKeys = &Kind{
		Name: "trusted issuers that use discovery", Class: Trust, external: true, Revoke: "cryptoserve issuer remove NAME",
		list: issuers((*directory.WorkloadIssuer).UsesDiscovery), label: issuerLabel,
	}
)

func (c Credential) as(k *Kind) Credential {
	c.Kind = k
	return c
}

// of returns a credential of an application.
func of(a *directory.Application, record any, issuer string, expires int64) Credential {
	return Credential{Record: record, Tenant: a.Tenant, Application: a, Issuer: issuer, Expires: expires}
}

func clientKey(a *directory.Application, k *directory.ClientKey) Credential {
	return of(a, k, orAppliance(k.CreatedBy), directory.NoExpiry)
}

func certificate(a *directory.Application) Credential {
	return of(a, a, cmp.Or(a.CertificateIssuedBy, Unknown), directory.NoExpiry)
}

func binding(a *directory.Application, b *directory.WorkloadBinding) Credential {
	return of(a, b, orAppliance(b.CreatedBy), directory.NoExpiry)
}

func token(s *scope, a *directory.Application, t *directory.OpaqueToken) Credential {
	c := of(a, t, "", until(t.EffectiveExpiry(s.tenant), !t.Orphaned(s.tenant)))
	if !t.Kind.Derived() {
		c.Issuer = orAppliance(t.CreatedBy)
	}
	return c
}

func issuer(i *directory.WorkloadIssuer) Credential {
	return Credential{Record: i, Tenant: i.Tenant, Issuer: orAppliance(i.UpdatedBy), Expires: directory.NoExpiry}
}

func perApplication(list func(*directory.Application, func(Credential))) func(*scope, func(Credential)) {
	return func(s *scope, add func(Credential)) {
		for _, a := range s.applications() {
			list(a, add)
		}
	}
}

// refreshTokens merges two sorted lists, which is much cheaper than a lookup for each application.
func refreshTokens(s *scope, add func(Credential)) {
	var families []*directory.RefreshFamily
	if s.application != nil {
		families = s.tenant.RefreshFamilies(s.application.ID)
	} else {
		families = s.cluster.RefreshFamilies()
	}
	apps := s.applications()
	for _, f := range families {
		for len(apps) > 0 && apps[0].ID < f.Application {
			apps = apps[1:]
		}
		if len(apps) > 0 && apps[0].ID == f.Application {
			add(of(apps[0], f, cmp.Or(f.IssuedBy, Unknown), until(f.ExpiresAt, !f.Revoked)))
		}
	}
}

func tokens(kind directory.TokenKind) func(*scope, func(Credential)) {
	return func(s *scope, add func(Credential)) {
		all := s.tenant.OpaqueTokens()
		if s.application != nil {
			all = s.tenant.OpaqueTokensIn(s.application.ID, directory.Span{})
		}
		for t := range all {
			if t.Kind == kind {
				add(token(s, s.tenant.Application(t.Application), t))
			}
		}
	}
}

// loginKind declares the tokens of one login method. The function gets the ID of the credential that was presented,
// which exists as long as the token is usable.
func loginKind(method string, kind directory.TokenKind, presented func(s *scope, a *directory.Application, id string) []Credential) *Kind {
	return &Kind{
		Name: "Vault tokens from " + method + " logins", Class: OfApplication, list: tokens(kind), label: applicationLabel,
		parents: func(s *scope, c *Credential) []Credential {
			return presented(s, c.Application, c.Record.(*directory.OpaqueToken).Parent)
		},
	}
}

func issuers(which func(*directory.WorkloadIssuer) bool) func(*scope, func(Credential)) {
	return func(s *scope, add func(Credential)) {
		for i := range s.tenant.IssuersIn(directory.Span{}) {
			if which(i) {
				add(issuer(i))
			}
		}
	}
}

func applicationLabel(_ *scope, c *Credential) string {
	return c.Application.Name + " (" + c.Application.ID + ")"
}

func tokenLabel(s *scope, c *Credential) string {
	return c.Record.(*directory.OpaqueToken).ID + " of " + applicationLabel(s, c)
}

func issuerLabel(_ *scope, c *Credential) string { return c.Record.(*directory.WorkloadIssuer).Name }
