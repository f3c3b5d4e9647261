package recoverytest

import (
	"fmt"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

var contextNames = []string{"apple", "apricot", "pear"}

func (g *gen) context() *entity.Context { return pick[entity.Context](g, "contexts") }
func (g *gen) key() *keys.NamedKey      { return pick[keys.NamedKey](g, "objects") }

func (g *gen) transitKey() *entity.Context {
	return pick(g, "contexts", func(c *entity.Context) bool { return c.Transit != nil && !c.Transit.Deleted })
}

func (g *gen) version() *keys.Version {
	return pick(g, "versions", func(v *keys.Version) bool { return v.State != keys.Destroyed })
}

func (g *gen) importedMaster(scheduled bool) *keys.LegacyMaster {
	return pick(g, "masters", func(m *keys.LegacyMaster) bool { return !m.Destroyed() && m.Scheduled() == scheduled })
}

func (g *gen) contextVersion(c *entity.Context, number uint32) keys.Version {
	v := statetest.NewVersion(c.Tenant, c.Name, number, statetest.KeyID(c.Name, g.next()))
	v.Algorithm, v.CreatedAt, v.TransitFormat = c.Algorithm, g.now, c.Format == entity.FormatTransit
	v.Generation = g.site.view().Generation(c.Tenant)
	return v
}

func (g *gen) keyVersion(o *keys.NamedKey, number uint32) keys.Version {
	v := statetest.NewNamedKeyVersion(o.Tenant, o.Context, o.Name, number, statetest.KeyID(o.Context, g.next()))
	v.CreatedAt, v.Sealed = g.now, g.sealed(o.Tenant)
	return v
}

func (g *gen) newContext() entity.Context {
	c := statetest.NewContext(g.tenant(), oneOf(g.world, contextNames...), "").Context
	c.CreatedAt = g.now
	return c
}

func createContext(g *gen) command.Command {
	c := g.newContext()
	c.Format = oneOf[uint8](g.world, 3, 4)
	v := g.contextVersion(&c, 1)
	c.ActiveKey = v.ID
	return command.CreateContext{Context: c, Version: v}
}

func (g *gen) newKey(tenant, context, name string) command.CreateKey {
	c := statetest.NewKey(tenant, context, name, "")
	c.Version = g.keyVersion(&c.NamedKey, 1)
	c.NamedKey.ActiveKey, c.NamedKey.CreatedAt = c.Version.ID, g.now
	return c
}

func createKey(g *gen) command.Command {
	c := g.context()
	return g.newKey(c.Tenant, c.Name, oneOf(g.world, "press", "seal"))
}

func createTransitKey(g *gen) command.Command { return g.newTransitKey(g.newContext()) }

func (g *gen) newTransitKey(c entity.Context) command.Command {
	c.Transit = &entity.TransitKey{Type: entity.TransitEd25519, DeletionAllowed: g.coin()}
	if g.IntN(3) > 0 {
		c.Format, c.Transit.Type = entity.FormatTransit, entity.TransitAES256
	}
	v := g.contextVersion(&c, 1)
	if c.ActiveKey = v.ID; c.Transit.Type.Symmetric() {
		return command.CreateTransitKey{Context: c, Versions: []keys.Version{v}}
	}
	key := g.newKey(c.Tenant, c.Name, c.Name)
	return command.CreateTransitKey{Context: c, Versions: []keys.Version{key.Version}, NamedKey: &key.NamedKey, ContextVersion: &v}
}

func changeContext(g *gen) command.Command {
	old := g.context()
	c := command.ChangeContext{Context: *old}
	next := &c.Context
	next.Revision, next.Stamps, next.Reserved = old.Revision+1, entity.Context{}.Stamps, 0
	next.SelfService, next.ClientKeySeconds = g.coin(), oneOf[uint16](g.world, 0, 60)
	next.Consistency, next.MinimumBits = oneOf(g.world, entity.Leased, entity.Strict), oneOf[uint16](g.world, 0, 256)
	next.Enforcement = oneOf(g.world, entity.EnforceAll, entity.EnforceAll, entity.EnforceWarn, entity.EnforceNone)
	next.Allowed = algorithms[:g.IntN(len(algorithms))]
	if old.Transit == nil && g.coin() {
		next.Algorithm, next.Format = oneOf(g.world, algorithms...), 4
		c.Version = new(g.contextVersion(next, old.NextVersion()))
	}
	g.require(next.AllowsOwnAlgorithm()) // the API checks this
	return c
}

// destroyStep takes the next step toward the destruction of a version.
func destroyStep(g *gen, v *keys.Version) command.Command {
	switch {
	case v.DestroyAt != 0:
		return command.DestroyVersion{Tenant: v.Tenant, Key: v.ID, At: g.waitUntil(v.DestroyAt)}
	case v.State.MayBecome(keys.Destroyed):
		return command.ScheduleDestruction{Tenant: v.Tenant, Key: v.ID, At: g.now, Wait: day}
	default:
		return command.SetVersionState{Tenant: v.Tenant, Key: v.ID, State: keys.Deactivated, At: g.now}
	}
}

// deleteContext first destroys the context's versions, which random commands would rarely do.
func deleteContext(g *gen) command.Command {
	c := g.context()
	inContext := func(v *keys.Version) bool {
		return v.Tenant == c.Tenant && v.Context == c.Name && v.State != keys.Destroyed
	}
	for range 12 {
		if left := list(g, "versions", inContext); len(left) > 0 {
			g.submit(g.site, destroyStep(g, left[0]))
			g.txn = g.site.db.Txn(false)
		}
	}
	return command.DeleteContext{Tenant: c.Tenant, Name: c.Name}
}

func importLegacy(g *gen) command.Command {
	c, number := g.context(), uint32(len(list[keys.LegacyMaster](g, "masters"))+1)
	legacy := statetest.NewLegacy(c.Tenant, c.Name, fmt.Sprintf("key_%s_%08x", c.Name, g.next()), number)
	if have := list(g, "masters", func(m *keys.LegacyMaster) bool { return m.Tenant == c.Tenant && !m.Destroyed() }); len(have) > 0 {
		legacy.Keys[0].Master = have[0].Number
		return legacy
	}
	master := statetest.NewMaster(c.Tenant, number)
	master.KCV, master.CreatedAt = g.bytes()[:8], g.now
	legacy.Masters = []keys.LegacyMaster{master}
	legacy.Import = pick(g, "imports", func(i *keys.Import) bool { return i.Tenant == c.Tenant }).ID
	return legacy
}

var keyCommands = []generator{
	createContext, createKey, createTransitKey, changeContext, changeContext, deleteContext, importLegacy,
	recreateTransitKey, setTransitMinimums, trimTransitKey,
	func(g *gen) command.Command { return destroyStep(g, g.version()) },
	func(g *gen) command.Command {
		c := g.context()
		keep := g.site.view().Cluster().Since9() && g.IntN(2) == 0
		return command.RotateContext{Version: g.contextVersion(c, c.NextVersion()), KeepLookups: keep}
	},
	func(g *gen) command.Command { // schedules a destruction, or forces a scheduled one
		g.require(g.site.view().Cluster().Since9())
		v := pick(g, "versions", func(v *keys.Version) bool { return v.State.MayBecome(keys.Destroyed) })
		return command.ScheduleDestruction{Tenant: v.Tenant, Key: v.ID, At: g.now, Wait: day, Force: true}
	},
	func(g *gen) command.Command {
		o := g.key()
		return command.RotateKey{Version: g.keyVersion(o, o.NextVersion())}
	},
	func(g *gen) command.Command {
		c := g.context()
		return command.SetContextStatus{Tenant: c.Tenant, Name: c.Name, Status: g.status()}
	},
	func(g *gen) command.Command {
		o := g.key()
		return command.SetKeyDisabled{Tenant: o.Tenant, Name: o.Name, Disabled: !o.Disabled}
	},
	func(g *gen) command.Command {
		o := g.key()
		return command.SetKeyRotation{Tenant: o.Tenant, Name: o.Name, Days: 30}
	},
	func(g *gen) command.Command {
		v := g.version()
		return command.SetVersionState{
			Tenant: v.Tenant, Key: v.ID, At: g.now, State: oneOf(g.world, keys.Suspended, keys.Deactivated, keys.Compromised),
		}
	},
	func(g *gen) command.Command {
		v := pick(g, "versions", func(v *keys.Version) bool { return v.State == keys.Suspended })
		return command.SetVersionState{Tenant: v.Tenant, Key: v.ID, At: g.now, State: keys.Active}
	},
	func(g *gen) command.Command {
		v := pick(g, "versions", func(v *keys.Version) bool { return v.DestroyAt != 0 })
		return command.ScheduleDestruction{Tenant: v.Tenant, Key: v.ID, At: g.now, Cancel: true}
	},
	func(g *gen) command.Command {
		v := g.version()
		return command.SetMinimumVersion{Tenant: v.Tenant, Context: v.Context, KeyName: v.KeyName, Minimum: v.Number}
	},
	func(g *gen) command.Command {
		id, bits := g.version().ID, g.IntN(28)
		return command.LeaseUsage{Key: id, Count: 1 << bits, Superseded: bits%3 == 0}
	},
	func(g *gen) command.Command {
		v := g.version()
		return command.MergeUsage{Usage: []keys.Usage{{Key: v.ID, Tenant: v.Tenant, Protected: 1, LastProtect: g.now}}}
	},
	func(g *gen) command.Command {
		c := g.transitKey()
		v := g.contextVersion(c, c.Versions+1)
		v.Imported, v.WithHMACKey, v.Salt, v.Sealed, v.Algorithm = true, true, nil, g.sealed(c.Tenant), algs.AES256GCM
		return command.AddTransitVersions{Tenant: c.Tenant, Name: c.Name, Versions: []keys.Version{v}}
	},
	func(g *gen) command.Command {
		c := g.transitKey()
		return command.ConfigureTransitKey{Tenant: c.Tenant, Context: c.Name, DeletionAllowed: new(!c.Transit.DeletionAllowed)}
	},
	func(g *gen) command.Command {
		c := g.transitKey()
		return command.DeleteTransitKey{Tenant: c.Tenant, Name: c.Name, At: g.now, Wait: day}
	},
	func(g *gen) command.Command {
		return statetest.HSMImport(g.tenant(), fmt.Sprintf("import_%016x", g.next()), g.now, g.now+year)
	},
	func(g *gen) command.Command {
		i := pick[keys.Import](g, "imports")
		return command.DropImport{Tenant: i.Tenant, ID: i.ID}
	},
	func(g *gen) command.Command {
		m := g.importedMaster(false)
		return command.DestroyLegacy{Tenant: m.Tenant, Master: m.Number, At: g.now, Wait: day}
	},
	func(g *gen) command.Command {
		m := g.importedMaster(true)
		return command.CancelLegacyDestruction{Tenant: m.Tenant, Master: m.Number}
	},
	func(g *gen) command.Command {
		m := g.importedMaster(true)
		return command.ShredLegacy{Tenant: m.Tenant, Master: m.Number, At: g.waitUntil(m.DestroyAt)}
	},
	func(g *gen) command.Command { return command.PostponeDeletions{Until: g.now + year, By: day} },
}
