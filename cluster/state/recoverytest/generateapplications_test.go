package recoverytest

import (
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func (g *gen) application() *entity.Application {
	return pick[entity.Application](g, "applications")
}
func (g *gen) issuer() *entity.WorkloadIssuer { return pick[entity.WorkloadIssuer](g, "issuers") }
func (g *gen) family() *entity.RefreshFamily  { return pick[entity.RefreshFamily](g, "refresh") }

// issuedBy returns a value for an issuer field of protocol version 5.
func (g *gen) issuedBy(tenant string) string {
	if !g.site.since5() {
		return ""
	}
	return g.userOf(tenant)
}

func (g *gen) grants(tenant string) (grants []entity.Grant, patterns entity.PatternGrants) {
	for _, c := range list[entity.Context](g, "contexts") {
		if c.Tenant == tenant && g.IntN(3) == 0 {
			encrypt := g.coin()
			grants = append(grants, entity.Grant{Context: c.Name, Encrypt: encrypt, Decrypt: !encrypt || g.coin()})
		}
		if c.Tenant == tenant && g.site.since6() && g.IntN(3) == 0 {
			patterns.Signing = append(patterns.Signing, entity.SigningGrant{Context: c.Name, MaxKeys: oneOf[uint32](g.world, 0, 5)})
		}
	}
	if g.IntN(3) == 0 {
		patterns.Prefixes = []entity.PrefixGrant{{Prefix: oneOf(g.world, "", "ap"), Encrypt: g.coin(), Decrypt: true, Manage: g.coin()}}
	}
	for _, s := range list[entity.SecretStore](g, "secretstores") {
		if s.Tenant == tenant && g.coin() {
			patterns.Secrets = append(patterns.Secrets, entity.SecretGrant{Store: s.Name, Path: "*", Read: true, Write: g.coin()})
		}
	}
	return grants, patterns
}

func (g *gen) newApplication(tenant string) entity.Application {
	a := statetest.NewApplication(tenant, g.id("app")).Application
	a.Name, a.Environment, a.CreatedBy = oneOf(g.world, "shop", "mail"), "production", g.userOf(tenant)
	a.KeyID, a.SealedKey = g.id("kid"), g.sealed(tenant)
	return a
}

func createApplication(g *gen) command.Command {
	a := g.newApplication(g.tenant())
	grants, patterns := g.grants(a.Tenant)
	a.Grants = grants
	a.SetPatternGrants(patterns)
	return command.CreateApplication{Application: a}
}

func changeApplication(g *gen) command.Command {
	a := g.application()
	grants, patterns := g.grants(a.Tenant)
	return command.ChangeApplication{Tenant: a.Tenant, Application: a.ID, Grants: grants, Before: a.Grants, Patterns: &patterns}
}

func (g *gen) issuerKeys() []entity.IssuerKey {
	if g.site.since6() && g.coin() { // these keys move between issuers
		return issuerKeys(oneOf[byte](g.world, 1, 2, 3))
	}
	return []entity.IssuerKey{{ID: g.id("jwk"), PublicKey: g.bytes()}}[:min(g.IntN(4), 1)]
}

func createIssuer(g *gen) command.Command {
	c := statetest.NewIssuer(g.tenant())
	c.Issuer.ID, c.Issuer.Keys, c.Issuer.UpdatedBy = g.id("issuer"), g.issuerKeys(), g.userOf(c.Issuer.Tenant)
	if g.site.since6() {
		c.Issuer.Name = oneOf(g.world, "k8s", "staging", "test")
	}
	return c
}

func createToken(g *gen) command.Command {
	a := g.application()
	t := entity.OpaqueToken{
		Hash: g.hash(), ID: g.id("token"), Tenant: a.Tenant, Application: a.ID,
		CreatedAt: g.now, ExpiresAt: g.now + year, NotAfter: g.now + 2*year,
	}
	parents := list(g, "tokens", func(t *entity.OpaqueToken) bool { return t.Application == a.ID && t.Kind == entity.TokenSecretID })
	if len(parents) > 0 && g.coin() {
		t.Kind, t.Parent, t.TTL = entity.TokenAppRole, parents[0].ID, year
	} else {
		t.Kind, t.CreatedBy = oneOf(g.world, entity.TokenIssued, entity.TokenSecretID), g.userOf(a.Tenant)
	}
	return command.CreateOpaqueToken{Token: t}
}

func createChildToken(g *gen) command.Command {
	g.require(g.site.since5())
	parent := pick(g, "tokens", func(t *entity.OpaqueToken) bool { return t.Kind != entity.TokenSecretID })
	return command.CreateOpaqueToken{Token: entity.OpaqueToken{
		Hash: g.hash(), ID: g.id("token"), Tenant: parent.Tenant, Application: parent.Application, Kind: entity.TokenChild,
		CreatedAt: g.now, ExpiresAt: g.now + year, TTL: year, NotAfter: g.now + 2*year,
		Parent: parent.ID, Child: &entity.ChildToken{Ancestors: parent.Lineage()},
	}}
}

var applicationCommands = []generator{
	createApplication, changeApplication, changeApplication, setApplicationStatus, setApplicationStatus,
	createIssuer, createToken, createToken, createChildToken,
	func(g *gen) command.Command {
		a := g.application()
		return command.DeleteApplication{Tenant: a.Tenant, Application: a.ID}
	},
	func(g *gen) command.Command {
		a := g.application()
		return command.SetApplicationKey{
			Tenant: a.Tenant, Application: a.ID, KeyID: g.id("kid"), PublicKey: g.bytes(), SealedKey: g.sealed(a.Tenant),
			KeepClientKeys: g.coin(), Certificate: oneOf(g.world, nil, nil, statetest.Fill(32, 1), statetest.Fill(32, 2)),
			By: g.issuedBy(a.Tenant),
		}
	},
	func(g *gen) command.Command {
		a := g.application()
		keys := g.site.view().Cluster().Since9() && g.coin()
		if g.coin() {
			return command.RevokeApplicationTokens{Tenant: a.Tenant, Application: a.ID, NotBefore: g.now, Keys: keys}
		}
		return command.ContainApplication{Tenant: a.Tenant, Application: a.ID, NotBefore: g.now, Disable: g.coin(), Keys: keys}
	},
	func(g *gen) command.Command {
		a, public := g.application(), g.bytes()
		return command.AddClientKey{Tenant: a.Tenant, Application: a.ID, Key: entity.ClientKey{
			ID: entity.ClientKeyID(public), PublicKey: public, Name: g.id("client-key"), CreatedBy: g.userOf(a.Tenant),
		}}
	},
	func(g *gen) command.Command {
		a := pick(g, "applications", func(a *entity.Application) bool { return len(a.ClientKeys) > 0 })
		return command.RemoveClientKey{Tenant: a.Tenant, Application: a.ID, Key: oneOf(g.world, a.ClientKeys...).ID}
	},
	func(g *gen) command.Command {
		a := g.application()
		c := statetest.NewRefresh(a.Tenant, a.ID, g.id("family"), 1, g.now, g.now+day)
		c.Family.IssuedBy = g.issuedBy(a.Tenant)
		return c
	},
	func(g *gen) command.Command {
		f := g.family()
		return command.RotateRefresh{
			Family: f.ID, Presented: oneOf(g.world, f.Hash, f.Hash, g.hash()), Next: g.hash(), At: g.now, ExpiresAt: g.now + day,
		}
	},
	func(g *gen) command.Command {
		f := g.family()
		return command.RevokeRefresh{Tenant: f.Tenant, Family: f.ID}
	},
	func(g *gen) command.Command {
		a := g.application()
		return command.RevokeAccess{At: g.now, Token: entity.RevokedToken{
			Token: g.hash(), Tenant: a.Tenant, Application: a.ID, ExpiresAt: g.now + entity.MaxAccessTokenLifetime,
		}}
	},
	func(g *gen) command.Command {
		t := pick(g, "tokens", func(t *entity.OpaqueToken) bool { return t.TTL != 0 })
		return command.RenewOpaqueToken{Hash: t.Hash, At: g.now, ExpiresAt: g.now + year}
	},
	func(g *gen) command.Command {
		return command.RevokeOpaqueToken{Hash: pick[entity.OpaqueToken](g, "tokens").Hash}
	},
	func(g *gen) command.Command { return command.PurgeOpaqueTokens{Tenant: g.tenant(), Before: g.now} },
	func(g *gen) command.Command {
		i := g.issuer()
		return command.SetIssuerKeys{Tenant: i.Tenant, Issuer: i.ID, Keys: g.issuerKeys(), By: g.userOf(i.Tenant), At: g.now}
	},
	func(g *gen) command.Command {
		i := g.issuer()
		g.require(g.coin())
		return command.DeleteIssuer{Tenant: i.Tenant, Issuer: i.ID}
	},
	func(g *gen) command.Command {
		a := g.application()
		b := entity.WorkloadBinding{
			ID: g.id("binding"), Tenant: a.Tenant, Application: a.ID, Issuer: g.issuer().ID, Subject: oneOf(g.world, "ns:a", "ns:b", "ns:*"),
			CreatedBy: g.userOf(a.Tenant),
		}
		if g.site.since6() {
			b.Role, b.Lifetime = oneOf(g.world, "", a.Name, a.ID), entity.LoginLifetime{TTLSeconds: g.IntN(2), Periodic: g.coin()}
		}
		return command.CreateBinding{Binding: b}
	},
	func(g *gen) command.Command {
		b := pick[entity.WorkloadBinding](g, "bindings")
		return command.DeleteBinding{Tenant: b.Tenant, Binding: b.ID}
	},
	func(g *gen) command.Command {
		store := g.store(true)
		a := g.newApplication(store.Tenant)
		a.Certificate, a.KMIPCertificate = statetest.Fill(32, oneOf[byte](g.world, 1, 2)), &entity.KMIPCertificate{DER: g.bytes()}
		a.SecretGrants = []entity.SecretGrant{{Store: store.Name, Path: "*", Read: true, Write: true}}
		return command.EnrollKMIPClient{Application: a}
	},
	func(g *gen) command.Command {
		a := pick(g, "applications", func(a *entity.Application) bool { return a.KMIPCertificate != nil })
		return command.RenewKMIPCertificate{
			Tenant: a.Tenant, Application: a.ID, Key: a.Certificate, Certificate: entity.KMIPCertificate{DER: g.bytes()},
		}
	},
	func(g *gen) command.Command {
		a, put := g.application(), putSecret(g).(command.PutSecret)
		return command.GuardedApplication{
			Tenant: a.Tenant, Application: a.ID, Credential: command.Credential{KeyID: a.KeyID, IssuedAt: g.now},
			Target: entity.Target{Store: put.Version.Store, Path: put.Version.Path}, Command: statetest.Encoded(put),
		}
	},
}
