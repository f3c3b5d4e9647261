package recoverytest

import (
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func (g *gen) user() *entity.User { return pick[entity.User](g, "users") }

func (g *gen) userOf(tenant string) string {
	return pick(g, "users", func(u *entity.User) bool { return u.Tenant == tenant }).ID
}

func (g *gen) userWithPasskey() (*entity.User, string) {
	u := pick(g, "users", func(u *entity.User) bool { return len(u.Passkeys) > 0 })
	return u, oneOf(g.world, u.Passkeys...).ID
}

func (g *gen) session() *entity.Session { return pick[entity.Session](g, "sessions") }

func (g *gen) roles() []entity.Role {
	roles := []entity.Role{oneOf(g.world, entity.Developer, entity.Admin, entity.Owner), entity.Operator}
	return roles[:1+g.IntN(2)]
}

func (g *gen) newUser(tenant string) entity.User {
	u := statetest.NewUser(tenant, g.id("user")).User
	u.Name, u.Roles, u.CreatedAt, u.Password = oneOf(g.world, "ann", "bob", "cyd", "dee"), g.roles(), g.now, g.id("password")
	return u
}

func (g *gen) newSession(tenant, user string) entity.Session {
	return entity.Session{Hash: g.hash(), Tenant: tenant, User: user, CreatedAt: g.now, ExpiresAt: g.now + year}
}

func createUser(g *gen) command.Command { return command.CreateUser{User: g.newUser(g.tenant())} }

func createOwner(g *gen) command.Command {
	u := g.newUser(g.tenant())
	u.Name, u.Roles = "owner", []entity.Role{entity.Owner, entity.Operator}
	return command.CreateUser{User: u}
}

func setUserStatus(g *gen) command.Command {
	u := g.user()
	return command.SetUserStatus{Tenant: u.Tenant, User: u.ID, Status: g.status()}
}

func setApplicationStatus(g *gen) command.Command {
	a := g.application()
	return command.SetApplicationStatus{Tenant: a.Tenant, Application: a.ID, Status: g.status()}
}

func guarded(g *gen) command.Command {
	s := g.session()
	u := pick(g, "users", func(u *entity.User) bool { return u.ID == s.User })
	inner := oneOf[generator](g.world, setUserStatus, setApplicationStatus, changeApplication)(g)
	return command.Guarded{Tenant: s.Tenant, User: u.ID, Revision: u.Revision, Session: s.Hash, At: g.now, Command: statetest.Encoded(inner)}
}

var userCommands = []generator{
	createUser, createOwner, setUserStatus, setUserStatus, guarded,
	func(g *gen) command.Command {
		u := g.user()
		return command.SetUserRoles{Tenant: u.Tenant, User: u.ID, Roles: g.roles()}
	},
	func(g *gen) command.Command {
		u := g.user()
		return command.DeleteUser{Tenant: u.Tenant, User: u.ID}
	},
	func(g *gen) command.Command {
		u := g.user()
		return command.SetUserDeparted{Tenant: u.Tenant, User: u.ID, Departed: g.IntN(3) == 0, At: g.now}
	},
	func(g *gen) command.Command {
		u := g.user()
		if u.Password != "" && g.IntN(4) == 0 {
			return command.SetPassword{Tenant: u.Tenant, User: u.ID, Password: u.Password + "+", RehashOf: u.Password}
		}
		return command.SetPassword{Tenant: u.Tenant, User: u.ID, Password: g.id("password")}
	},
	func(g *gen) command.Command {
		u := g.user()
		return command.ContainUser{
			Tenant: u.Tenant, User: u.ID, Left: g.coin(), NotBefore: oneOf(g.world, 0, g.now), Heir: oneOf(g.world, "", g.userOf(u.Tenant)),
			Keys: g.site.since5() && g.coin(),
		}
	},
	func(g *gen) command.Command {
		d := pick[entity.DeletedUser](g, "deletedusers")
		return command.ContainUser{Tenant: d.Tenant, User: d.ID, NotBefore: g.now, Keys: g.coin(), Deleted: true}
	},
	func(g *gen) command.Command {
		u := g.user()
		return command.CreateSession{Session: g.newSession(u.Tenant, u.ID)}
	},
	func(g *gen) command.Command { return command.TouchSession{Hash: g.session().Hash, At: g.now} },
	func(g *gen) command.Command {
		return command.RecordSubmission{Session: g.session().Hash, Submission: entity.Submission{State: entity.SubmissionDone}}
	},
	func(g *gen) command.Command { return command.EndSession{Hash: g.session().Hash} },
	func(g *gen) command.Command {
		s := g.session()
		return command.EndSessions{Tenant: s.Tenant, User: s.User}
	},
	func(g *gen) command.Command {
		u := g.user()
		c := statetest.NewInvitation(u.Tenant, g.id("invitation"), g.hash(), g.now, g.now+year)
		c.Invitation.CreatedBy = u.ID
		return c
	},
	func(g *gen) command.Command {
		i := pick[entity.Invitation](g, "invitations")
		if g.coin() {
			return command.DropInvitation{Tenant: i.Tenant, ID: i.ID}
		}
		return command.AcceptInvitation{Hash: i.Hash, User: g.newUser(i.Tenant), At: g.now}
	},
	func(g *gen) command.Command {
		devices, u := list[entity.Device](g, "devices"), g.user()
		switch {
		case len(devices) == 0 || devices[0].ExpiresAt <= g.now:
			return statetest.NewDevice(g.id("code"), g.hash(), g.now, g.now+day)
		case devices[0].State == entity.DevicePending:
			return command.DecideDevice{UserCode: devices[0].UserCode, Tenant: u.Tenant, User: u.ID, Approve: true, At: g.now}
		default:
			return command.RedeemDevice{Hash: devices[0].Hash, Session: g.newSession(devices[0].Tenant, devices[0].User)}
		}
	},
	func(g *gen) command.Command {
		u := g.user()
		return command.AddPasskey{Tenant: u.Tenant, User: u.ID, Passkey: entity.Passkey{
			ID: g.id("passkey"), Name: "phone", RelyingParty: "example.org", Credential: g.bytes(), PublicKey: g.bytes(),
		}}
	},
	func(g *gen) command.Command {
		u, id := g.userWithPasskey()
		return command.UsePasskey{
			Tenant: u.Tenant, User: u.ID, Passkey: id, Answer: entity.PasskeyAssertion{Challenge: g.hash(), At: g.now},
			Session: g.newSession(u.Tenant, u.ID),
		}
	},
	func(g *gen) command.Command {
		u, id := g.userWithPasskey()
		return command.RemovePasskey{Tenant: u.Tenant, User: u.ID, Passkey: id}
	},
	func(g *gen) command.Command {
		by := g.user()
		u := g.newUser(by.Tenant)
		u.Name, u.Password = "deploy", ""
		return command.CreateServiceUser{User: u, By: by.ID}
	},
	func(g *gen) command.Command {
		u := pick(g, "users", func(u *entity.User) bool { return u.Service })
		s := g.newSession(u.Tenant, u.ID)
		s.IssuedBy = g.userOf(u.Tenant)
		return command.IssueCredential{Credential: s}
	},
	func(g *gen) command.Command {
		s := pick(g, "sessions", (*entity.Session).IsCredential)
		return command.RevokeCredential{Tenant: s.Tenant, User: s.User, Hash: s.Hash}
	},
}
