package console

import (
	"slices"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rights"
)

func usersPage(v *visit) (*page, error) {
	t := &table{Columns: []string{"Name", "Roles", "State", "Signs in with", "Made"}, Empty: "Nobody has such a name."}
	err := fill(v, t, v.api.AllUsers, func(u *wire.User) []cell {
		return []cell{to(u.Name, "users", u.ID), list(u.Roles, "none"), state(u.Status), list(signsInWith(u), "nothing yet"), when(u.CreatedAt)}
	})
	if err != nil {
		return nil, err
	}
	p := &page{Title: "People", Acts: v.offer("", "invite-user"), Parts: []part{{Filter: v.find("people"), Table: t}}}
	if v.may(rights.ListInvitations) {
		open := &table{Columns: []string{"For", "Roles", "Ends", ""}, Empty: "No invitation is open."}
		invitations, err := v.api.Invitations(v.ctx)
		if err != nil {
			return nil, err
		}
		for _, i := range invitations {
			email := i.Email
			if email == "" {
				email = "whoever has the code"
			}
			open.Rows = append(open.Rows, []cell{text(email), list(i.Roles, "none"), when(i.ExpiresAt), {Acts: v.offer(i.ID, "uninvite-user")}})
		}
		p.Parts = append(p.Parts, part{Title: "Open invitations", Table: open})
	}
	return p, nil
}

func signsInWith(u *wire.User) (ways []string) {
	if u.Issuer != "" {
		ways = append(ways, u.Issuer)
	}
	if u.HasPassword {
		ways = append(ways, "a password")
	}
	if u.Passkeys > 0 {
		ways = append(ways, plural(u.Passkeys, "passkey"))
	}
	return ways
}

func userPage(v *visit) (*page, error) {
	u, err := v.api.User(v.ctx, v.name("id"))
	if err != nil {
		return nil, err
	}
	change := "disable-user"
	if u.Status != "active" {
		change = "enable-user"
	}
	p := &page{
		Title: u.Name, Up: &link{Text: "People", To: at("users")}, Lead: u.DisplayName,
		Parts: []part{{Facts: []fact{
			{"State", state(u.Status)}, {"Roles", list(u.Roles, "none")}, {"Signs in with", list(signsInWith(&u), "nothing yet")}, {"Address", text(u.Email)}, {"Made", when(u.CreatedAt)}, {"Id", mono(u.ID)},
		}}},
	}
	switch {
	case u.ID == v.who.User.ID:
		p.Acts = []link{{Text: "Your account", To: at("account")}}
	case v.mayChange(u.Roles):
		acts := []string{"user-roles", change, "reset-password", "end-user-sessions", "contain-person", "delete-user"}
		if u.Passkeys > 0 {
			acts = slices.Insert(acts, 3, "remove-passkeys")
		}
		p.Acts = v.offer(u.ID, acts...)
	}
	return p, nil
}

func rolesPage(v *visit) (*page, error) {
	roles, err := v.api.Roles(v.ctx)
	if err != nil {
		return nil, err
	}
	t := &table{Columns: []string{"Role", "May"}}
	for _, r := range roles {
		t.Rows = append(t.Rows, []cell{text(r.Role), list(r.Actions, "nothing")})
	}
	return &page{Title: "Roles", Lead: "What each role allows, by the names of the audit log.", Parts: []part{{Table: t}}}, nil
}

func toUser(id string) string { return at("users", id) }

func userName(v *visit, id string) (string, error) {
	u, err := v.api.User(v.ctx, id)
	return u.Name, err
}

// roleChoices are all roles of the appliance.
func roleChoices(v *visit, chosen []string) ([]choice, error) {
	roles, err := v.api.Roles(v.ctx)
	if err != nil {
		return nil, err
	}
	names := make([]string, 0, len(roles))
	for _, r := range roles {
		names = append(names, r.Role)
	}
	return choices(chosen, names...), nil
}

// onUser changes the state of a user.
func onUser(name string, needs rights.Action, takes, label, title, command, done string, do func(v *visit, id string) error) *act {
	return &act{
		name: name, needs: needs, takes: takes, label: label, title: title, command: command, done: done, about: userName, back: toUser,
		do: func(v *visit, id string, _ form) (outcome, error) { return outcome{}, do(v, id) },
	}
}

var peopleActs = []*act{
	{
		name: "invite-user", needs: rights.CreateInvitation, label: "Invite somebody", title: "Invite somebody", button: "Invite",
		command: "cryptoserve invitation create --role ROLE", back: func(string) string { return at("users") }, done: "The invitation is there",
		fields: func(v *visit, _ string) ([]field, error) {
			roles, err := roleChoices(v, nil)
			return []field{
				{Name: "email", Label: "Their address", Kind: "email", Help: "Then only somebody with this address at your identity provider can accept it there."},
				{Name: "roles", Label: "Roles", Kind: manyField, Choices: roles},
			}, err
		},
		do: func(v *visit, _ string, f form) (outcome, error) {
			made, err := v.api.CreateInvitation(v.ctx, wire.CreateInvitationRequest{Email: f.text("email"), Roles: f.Values["roles"]})
			return outcome{parts: []part{{
				Text: []string{"Give them this code. It is good once, until " + when(made.ExpiresAt).Text + ", and is not shown again. They use it at " +
					at("invitation") + " of this console."},
				Code: &code{Label: "Invitation", Text: made.Code},
			}}}, err
		},
	},
	{
		name: "uninvite-user", needs: rights.DropInvitation, label: "Take back", title: "Take the invitation back", command: "cryptoserve invitation drop {}",
		back: func(string) string { return at("users") }, done: "The invitation is good for nothing any more.",
		do: func(v *visit, id string, _ form) (outcome, error) { return outcome{}, v.api.DropInvitation(v.ctx, id) },
	},
	{
		name: "user-roles", needs: rights.ChangeRoles, label: "Roles", title: "Roles of {}", button: "Save", about: userName, back: toUser,
		command: "cryptoserve user roles {} ROLE...", done: "Saved. Every node goes by it.",
		fields: func(v *visit, id string) ([]field, error) {
			u, err := v.api.User(v.ctx, id)
			if err != nil {
				return nil, err
			}
			roles, err := roleChoices(v, u.Roles)
			return []field{{Name: "roles", Label: "Roles", Kind: manyField, Choices: roles}}, err
		},
		do: func(v *visit, id string, f form) (outcome, error) {
			_, err := v.api.SetUserRoles(v.ctx, id, wire.RolesRequest{Roles: f.Values["roles"]})
			return outcome{}, err
		},
	},
	{
		name: "reset-password", needs: rights.ResetPassword, label: "New password", title: "Set the password of {}", takes: "user.password-reset", about: userName, back: toUser,
		command: "cryptoserve user reset-password {}", done: "The password is set, and their sessions have ended.",
		fields: func(*visit, string) ([]field, error) {
			return []field{{Name: "password", Label: "New password", Kind: secretField, Required: true, Complete: "new-password", Help: "12 characters at least. They change it when they sign in."}}, nil
		},
		do: func(v *visit, id string, f form) (outcome, error) {
			return outcome{}, v.api.ResetPassword(v.ctx, id, wire.PasswordRequest{Password: f.Get("password")})
		},
	},
	onUser("end-user-sessions", rights.EndUserSessions, "user.sessions-end", "End their sessions", "End all sessions of {}", "cryptoserve user end-sessions {}",
		"They are signed out everywhere.", func(v *visit, id string) error { return v.api.EndUserSessions(v.ctx, id) }),
	onUser("disable-user", rights.DisableUser, "user.disable", "Disable", "Disable {}", "cryptoserve user disable {}", "They cannot sign in until they are enabled.",
		func(v *visit, id string) error { _, err := v.api.DisableUser(v.ctx, id); return err }),
	onUser("enable-user", rights.EnableUser, "", "Enable", "Enable {}", "cryptoserve user enable {}", "They can sign in again.",
		func(v *visit, id string) error { _, err := v.api.EnableUser(v.ctx, id); return err }),
	{
		name: "delete-user", needs: rights.DeleteUser, label: "Delete", title: "Delete {}", takes: "user.delete", about: userName, command: "cryptoserve user delete {} --yes",
		back: func(string) string { return at("users") }, done: "They are no user any more.",
		do: func(v *visit, id string, _ form) (outcome, error) { return outcome{}, v.api.DeleteUser(v.ctx, id) },
	},
	incidentAct("contain-person", rights.ContainPerson, "They lost a device, or have left", "Contain what {} could sign in with", "cryptoserve incident person {}",
		userName, toUser, []field{
			{Name: "left", Label: "They have left: disable them", Kind: checkField},
			{Name: "applications", Label: "End the tokens of the applications that they made", Kind: checkField},
		},
		func(v *visit, id, plan string, f form) (wire.IncidentPlan, error) {
			return v.api.ContainPerson(v.ctx, wire.PersonIncident{User: id, Left: f.checked("left"), RevokeApplications: f.checked("applications"), Plan: plan})
		}),
}
