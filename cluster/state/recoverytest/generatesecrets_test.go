package recoverytest

import (
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func (g *gen) store(kmip bool) *entity.SecretStore {
	return pick(g, "secretstores", func(s *entity.SecretStore) bool { return s.KMIP == kmip })
}

func (g *gen) secret() *entity.Secret {
	return pick(g, "secrets", func(s *entity.Secret) bool { return s.KMIP == nil })
}

func (g *gen) secretVersion() *entity.SecretVersion {
	return pick(g, "secretversions", func(v *entity.SecretVersion) bool { return !v.KMIP })
}

func (g *gen) object(destroyed bool) *entity.Secret {
	return pick(g, "secrets", func(s *entity.Secret) bool {
		return s.KMIP != nil && !s.KMIP.Erased && s.KMIP.Destroyed() == destroyed
	})
}

func createStore(g *gen) command.Command {
	c := oneOf(g.world, statetest.NewSecretStore, statetest.NewKMIPStore)(g.tenant(), g.id("store"))
	if c.Store.CreatedAt = g.now; g.IntN(8) == 0 {
		c.Store.Name = "attic" // of either kind
	}
	if !c.Store.KMIP && g.site.view().Cluster().Since5() {
		c.Store.Name += oneOf(g.world, "", "", "", "/shelf")
		c.Store.Unversioned = g.IntN(4) == 0
	}
	return c
}

func putSecret(g *gen) command.Command {
	store := g.store(false)
	c := statetest.NewSecret(store.Tenant, oneOf(g.world, "db", "tls"), 1)
	v := &c.Version
	v.Store, v.Sealed, v.CreatedAt, c.Checked = store.Name, g.sealed(store.Tenant), g.now, true
	if g.IntN(4) == 0 { // this also reaches the secrets that have moved
		for _, s := range list(g, "secrets", func(s *entity.Secret) bool { return s.Tenant == v.Tenant && s.Store == v.Store }) {
			v.Path = oneOf(g.world, v.Path, s.Path)
		}
	}
	return g.numbered(c)
}

// numbered completes a write as the engine does.
func (g *gen) numbered(c command.PutSecret) command.PutSecret {
	v := &c.Version
	if g.site.since5() {
		c.ErasePrunedAt = g.now + day
	}
	if s := g.site.view().Tenant(v.Tenant).Secret(v.Store, v.Path); s != nil && (!s.Removed || !g.site.since5()) {
		v.Number, c.Replaces = s.NextVersion(), s.Current()
	}
	return c
}

func recreateSecret(g *gen) command.Command {
	s := g.secret()
	c := statetest.NewSecret(s.Tenant, s.Path, 1)
	c.Version.Store, c.Version.Sealed, c.Checked = s.Store, g.sealed(s.Tenant), true
	g.submit(g.site, command.ScheduleSecretDestruction{Secret: s.SecretRef, Newest: s.Versions, At: g.now, Wait: day})
	c.Version.CreatedAt = g.now
	return g.numbered(c)
}

// importSecret starts an import, fills one of its gaps or raises its current version.
func importSecret(g *gen) command.Command {
	g.require(g.site.view().Cluster().Since6())
	store := g.store(false)
	v := statetest.NewSecret(store.Tenant, oneOf(g.world, "tls", "imported"), 1).Version
	v.Store, v.Sealed, v.CreatedAt, v.CreatedBy = store.Name, g.sealed(store.Tenant), g.now, "user"
	c := command.ImportSecret{Secret: v.SecretRef, CreatedAt: g.now, Current: 1, Version: &v, By: v.CreatedBy, At: g.now}
	if s := g.site.view().Tenant(v.Tenant).Secret(v.Store, v.Path); s != nil {
		c.CreatedAt, c.Replaces, c.Current = s.CreatedAt, s.Versions, s.Versions
	}
	if !store.Unversioned {
		c.Current += uint32(g.IntN(3))
		v.Number = max(c.Current, 3) - uint32(g.IntN(3))
	}
	return c
}

func configureStore(g *gen) command.Command {
	g.require(g.site.since5())
	s := g.store(false)
	return command.ConfigureSecretStore{Tenant: s.Tenant, Name: s.Name, RequireCAS: new(g.coin()), Retention: entity.RetentionChange{
		MaxVersions: new(uint32(g.IntN(3))), DeleteAfter: new(int64(g.IntN(2)) * day),
	}}
}

// deleteStore first erases the store's contents, which random commands would rarely do.
func deleteStore(g *gen) command.Command {
	store := pick[entity.SecretStore](g, "secretstores")
	g.require(g.coin())
	for _, s := range list(g, "secrets", func(s *entity.Secret) bool { return s.Tenant == store.Tenant && s.Store == store.Name }) {
		if store.KMIP {
			g.submit(g.site, command.DestroyKMIPObject{Secret: s.SecretRef, At: g.now, Wait: day})
		} else {
			g.submit(g.site, command.ScheduleSecretDestruction{Secret: s.SecretRef, Newest: s.Versions, At: g.now, Wait: day})
		}
	}
	g.submit(g.site, command.ShredSecrets{Tenant: store.Tenant, At: g.waitUntil(g.now + day)})
	return command.DeleteSecretStore{Tenant: store.Tenant, Name: store.Name, At: g.now}
}

func createObject(g *gen) command.Command {
	store := g.store(true)
	c := statetest.NewKMIPObject(store.Tenant, g.id("object"), oneOf(g.world, "disk", "tape", "vm"))
	v := &c.Objects[0].Version
	v.Store, v.Sealed, v.CreatedAt = store.Name, g.sealed(store.Tenant), g.now
	return c
}

// rekeyObject gives the replacement an identifier that sorts either before or after that of the old key.
func rekeyObject(g *gen) command.Command {
	s := g.object(false)
	c := statetest.Rekey(s, g.id(oneOf(g.world, "new", "replacement")))
	c.Replaced.At, c.Replacement.Version.Sealed, c.Replacement.Version.CreatedAt = g.now, g.sealed(s.Tenant), g.now
	return c
}

func updateObject(g *gen) command.Command {
	s := g.object(false)
	o := s.KMIP.Clone()
	switch g.IntN(3) {
	case 0:
		o.State = min(o.State+1, entity.ObjectCompromised)
	case 1:
		o.NotExtractable = !o.NotExtractable
	default:
		o.Names = []entity.ObjectName{{Value: oneOf(g.world, "disk", "tape", "vm")}}
	}
	return command.UpdateKMIPObject{Secret: s.SecretRef, Object: *o, At: g.now}
}

var secretCommands = []generator{
	createStore, deleteStore, putSecret, putSecret, putSecret, createObject, createObject, updateObject, updateObject,
	recreateSecret, configureStore, importSecret, importSecret,
	func(g *gen) command.Command {
		return command.SetSecretMetadata{
			Secret: g.secret().SecretRef, Labels: map[string]string{"team": g.id("team")}, RequireCAS: new(g.coin()), By: "user", At: g.now,
		}
	},
	func(g *gen) command.Command {
		v := g.secretVersion()
		return command.SetSecretDeleted{Secret: v.SecretRef, Versions: []uint32{v.Number}, Deleted: v.DeletedAt == 0, At: g.now}
	},
	func(g *gen) command.Command {
		v := g.secretVersion()
		return command.ScheduleSecretDestruction{
			Secret: v.SecretRef, Versions: []uint32{v.Number}, At: g.now, Wait: day, Cancel: v.DestroyAt != 0,
		}
	},
	func(g *gen) command.Command {
		s := g.secret()
		return command.ScheduleSecretDestruction{Secret: s.SecretRef, Newest: s.Versions, At: g.now, Wait: day, Cancel: s.Removed}
	},
	func(g *gen) command.Command {
		v := pick(g, "secretversions", func(v *entity.SecretVersion) bool { return v.DestroyAt != 0 })
		return command.ShredSecrets{Tenant: v.Tenant, At: g.waitUntil(v.DestroyAt)}
	},
	func(g *gen) command.Command {
		return command.DestroyKMIPObject{Secret: g.object(false).SecretRef, At: g.now, Wait: day}
	},
	func(g *gen) command.Command {
		s := g.object(false)
		return command.DestroyKMIPObjects{Tenant: s.Tenant, Store: s.Store, CreatedThrough: s.CreatedAt, At: g.now, Wait: day}
	},
	func(g *gen) command.Command {
		return command.RecoverKMIPObject{Secret: g.object(true).SecretRef, At: g.now}
	},
	func(g *gen) command.Command {
		s := pick(g, "secrets", func(s *entity.Secret) bool { return len(s.Locks) > 0 })
		return command.RecoverKMIPObject{Secret: s.SecretRef, At: g.now, Unlock: true}
	},
	func(g *gen) command.Command {
		s := pick(g, "secrets", func(s *entity.Secret) bool { return s.LocksDueAt != 0 })
		return command.ExpireKMIPLocks{Tenant: s.Tenant, At: g.waitUntil(s.LocksDueAt)}
	},
	rekeyObject,
	func(g *gen) command.Command { return command.MarkKMIPObjectRead{Secret: g.object(false).SecretRef} },
}
