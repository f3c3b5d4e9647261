package recoverytest

import (
	"fmt"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

func (g *gen) signingVersion(conditions ...func(*keys.Version) bool) *keys.Version {
	g.require(g.site.since6())
	return pick(g, "versions", append(conditions, func(v *keys.Version) bool { return v.KeyName != "" })...)
}

func (g *gen) createdVersion() *keys.Version {
	return g.signingVersion(func(v *keys.Version) bool { return v.Objects != nil })
}

func (g *gen) signingObject() (tenant string, object keys.ObjectRef) {
	if g.coin() {
		c := pick[keys.Certificate](g, "certificates")
		return c.Tenant, keys.ObjectRef{Class: keys.CertificateObject, ID: c.ID}
	}
	v := g.createdVersion()
	return v.Tenant, keys.ObjectRef{Class: keys.PublicKeyObject, ID: v.ID}
}

func certifyVersion(g *gen) command.Command {
	v := g.signingVersion()
	c := keys.Certificate{ID: fmt.Sprintf("cert_%016x", g.next()), DER: g.bytes(), KeySum: keys.Sum([]byte(v.ID)), CreatedAt: g.now}
	if g.coin() {
		c.Follows = v.ID
	}
	return command.StoreCertificates{
		Tenant: v.Tenant, Context: v.Context, By: g.userOf(v.Tenant), Certificates: []keys.Certificate{c}, Certify: []string{v.ID},
	}
}

var signingCommands = []generator{
	certifyVersion, certifyVersion,
	func(g *gen) command.Command {
		g.require(g.site.since6())
		context := g.context()
		c := g.newKey(context.Tenant, context.Name, oneOf(g.world, "p11-a", "p11-b"))
		c.NamedKey.CreatedBy, c.Version.Objects = "app", &keys.VersionObjects{}
		return c
	},
	func(g *gen) command.Command {
		tenant, object := g.signingObject()
		return command.LabelSigningObject{Tenant: tenant, Object: object, To: keys.ObjectLabel{Label: g.id("label")}, SetLabel: true}
	},
	func(g *gen) command.Command {
		tenant, object := g.signingObject()
		return command.DeleteSigningObject{Tenant: tenant, Object: object}
	},
	func(g *gen) command.Command {
		v := g.createdVersion()
		return command.ScheduleDestruction{Tenant: v.Tenant, Key: v.ID, At: g.now, Wait: day, Delete: true}
	},
	func(g *gen) command.Command {
		v := g.signingVersion()
		return command.WithdrawVersion{Tenant: v.Tenant, Key: v.ID}
	},
	func(g *gen) command.Command {
		v := g.signingVersion(func(v *keys.Version) bool { return v.Certified && v.State == keys.Suspended })
		return command.SetVersionState{Tenant: v.Tenant, Key: v.ID, At: g.now, State: keys.Deactivated, Resume: true}
	},
}
