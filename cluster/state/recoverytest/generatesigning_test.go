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

// signingObject returns a certificate, or a key object of one of the classes.
func (g *gen) signingObject(classes ...keys.ObjectClass) (tenant string, object keys.ObjectRef) {
	if g.coin() {
		c := pick[keys.Certificate](g, "certificates")
		return c.Tenant, keys.ObjectRef{Class: keys.CertificateObject, ID: c.ID}
	}
	v := g.createdVersion()
	return v.Tenant, keys.ObjectRef{Class: oneOf(g.world, classes...), ID: v.ID}
}

func certifyVersion(g *gen) command.Command {
	v := g.signingVersion()
	c := keys.Certificate{ID: fmt.Sprintf("cert_%016x", g.next()), DER: g.bytes(), KeySum: keys.Sum([]byte(v.ID)), CreatedAt: g.now}
	c.Object = g.objectLabel()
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
		c.NamedKey.CreatedBy = "app"
		c.Version.Objects = &keys.VersionObjects{Private: g.objectLabel(), Public: g.objectLabel()}
		return c
	},
	func(g *gen) command.Command {
		tenant, object := g.signingObject(keys.PrivateKeyObject, keys.PublicKeyObject)
		return command.LabelSigningObject{Tenant: tenant, Object: object, To: g.objectLabel(), SetLabel: true, SetID: g.coin()}
	},
	func(g *gen) command.Command {
		tenant, object := g.signingObject(keys.PublicKeyObject)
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
